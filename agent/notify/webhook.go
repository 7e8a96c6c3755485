package notify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Webhook posts each message as JSON.
type Webhook struct {
	// URL and Headers are read for each message: their files may be replaced at any time.
	URL     func() (*url.URL, error)
	Headers func() (http.Header, error)
	client  http.Client
}

// NewWebhook returns a Webhook that honors proxy variables such as HTTPS_PROXY.
func NewWebhook(address func() (*url.URL, error), headers func() (http.Header, error)) *Webhook {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DisableKeepAlives = true // messages are usually hours apart
	return &Webhook{URL: address, Headers: headers, client: http.Client{Transport: t, CheckRedirect: checkRedirect}}
}

// Name returns the channel's configuration key.
func (*Webhook) Name() string { return "webhook" }

// checkRedirect allows only redirects with the same scheme, host and method, to protect the message and credentials.
func checkRedirect(to *http.Request, via []*http.Request) error {
	from := via[0]
	switch {
	case to.URL.Scheme != from.URL.Scheme || to.URL.Host != from.URL.Host:
		return fmt.Errorf("the webhook redirects to %s://%s, which is not followed: configure that URL if it is correct", to.URL.Scheme, to.URL.Host)
	case to.Method != from.Method:
		return errors.New("the redirect would drop the POST body: configure the target URL instead")
	case len(via) > maxRedirects:
		return errors.New("too many redirects")
	}
	return nil
}

const (
	maxRedirects = 3
	maxAnswer    = 4096
)

// Send posts one message. Errors never contain the URL path, headers or password, which are secrets.
func (w *Webhook) Send(ctx context.Context, m Message) error {
	to, err := w.URL()
	if err != nil {
		return err
	}
	headers, err := w.Headers()
	if err != nil {
		return err
	}
	text, err := webhookBody(m, to)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to.String(), bytes.NewReader(text))
	if err != nil {
		return errors.New("invalid webhook URL")
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "ha")
	maps.Copy(req.Header, headers)
	where := to.Scheme + "://" + to.Host
	resp, err := w.client.Do(req)
	if err != nil {
		if withURL, ok := errors.AsType[*url.Error](err); ok { // it contains the whole URL, which is secret
			err = withURL.Err
		}
		if errors.Is(err, context.DeadlineExceeded) {
			err = errors.New("no answer in time (notify.timeout)")
		}
		return fmt.Errorf("%s: %w", where, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 == 2 {
		return nil
	}
	answer, _ := io.ReadAll(io.LimitReader(resp.Body, maxAnswer)) // the body only explains the status code
	output := oneLine(redactor(to, headers).Replace(string(answer)), maxOutput)
	if output != "" {
		output = ": " + output
	}
	return classify(resp, fmt.Errorf("%s: %s%s", where, resp.Status, output))
}

// classify adds to err what the HTTP response means for retries: a rejected message, or a requested delay.
func classify(resp *http.Response, err error) error {
	a := answerError{error: err}
	switch resp.StatusCode {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		a.refused = true
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		n, _ := strconv.Atoi(resp.Header.Get("Retry-After")) // the date form is rare and is ignored
		a.after = time.Duration(min(n, int(maxBackoff.Seconds()))) * time.Second
	}
	return a
}

// redactor returns a replacer that redacts secrets from a response.
func redactor(to *url.URL, headers http.Header) *strings.Replacer {
	var pairs []string
	hide := func(secrets ...string) {
		for _, s := range secrets {
			if len(s) >= 4 {
				pairs = append(pairs, s, "...")
			}
		}
	}
	hide(to.RequestURI(), to.Path, to.RawQuery)
	hide(strings.Split(to.Path, "/")...)
	if password, ok := to.User.Password(); ok {
		hide(password)
	}
	for _, values := range headers {
		for _, v := range values {
			hide(v)
			hide(strings.Fields(v)...)
		}
	}
	return strings.NewReplacer(pairs...)
}
