package config

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Notify configures notifications about problems and their resolution. Every host needs the same,
// because whichever agent is the coordinator sends the notifications for the whole cluster.
type Notify struct {
	Command Hook   `toml:"command"`
	Webhook string `toml:"webhook"` // URL to post to; treat it as a secret, because it often contains a token
	// WebhookFile names a file with the webhook's URL, as an alternative to Webhook. HeadersFile
	// names a file of "Name: value" HTTP headers to send with each notification.
	WebhookFile string `toml:"webhook_file"`
	HeadersFile string `toml:"headers_file"`
	// Name identifies the cluster in notifications.
	Name     string        `toml:"name"`
	Severity string        `toml:"severity"` // lowest severity to send: info, warning (the default), critical
	After    time.Duration `toml:"after"`    // how long a problem must last, or stay resolved, before a notification is sent. Default 10 s
	Timeout  time.Duration `toml:"timeout"`  // limit for sending one notification by command or by webhook. Default 10 s

	defaulted struct{ severity, after, timeout bool } `toml:"-"` // a default does not override the cluster's value
}

// Enabled reports whether a command or webhook is configured.
func (n *Notify) Enabled() bool { return len(n.Command) > 0 || n.HasWebhook() }

// HasWebhook reports whether a webhook is configured.
func (n *Notify) HasWebhook() bool { return n.Webhook != "" || n.WebhookFile != "" }

func (n *Notify) setDefaults() {
	n.WebhookFile, n.HeadersFile = absolute(n.WebhookFile), absolute(n.HeadersFile)
	n.After, n.Timeout = inSeconds(n.After), inSeconds(n.Timeout)
	if !n.Enabled() {
		return
	}
	if n.Severity == "" {
		n.Severity, n.defaulted.severity = "warning", true
	}
	if n.After == 0 {
		n.After, n.defaulted.after = 10*time.Second, true
	}
	if n.Timeout == 0 {
		n.Timeout, n.defaulted.timeout = 10*time.Second, true
	}
}

func (n *Notify) withoutDefaults() Notify {
	out := *n
	if n.defaulted.severity {
		out.Severity = ""
	}
	if n.defaulted.after {
		out.After = 0
	}
	if n.defaulted.timeout {
		out.Timeout = 0
	}
	return out
}

func (n *Notify) durations() map[string]*time.Duration {
	return map[string]*time.Duration{"notify.after": &n.After, "notify.timeout": &n.Timeout}
}

const (
	maxAfter   = time.Hour
	maxTimeout = 5 * time.Minute
)

func (c *Config) checkNotify(f *problems) {
	n := &c.Notify
	if len(n.Command) > 0 {
		n.Command.checkProgram(f, "notify.command")
	}
	n.checkWebhook(f)
	n.checkValues(f)
}

func (n *Notify) checkValues(f *problems) {
	if !slices.Contains([]string{"", "info", "warning", "critical"}, n.Severity) {
		f.add("notify.severity", "%q is unknown: use info, warning or critical", n.Severity)
	}
	if n.After != 0 && n.After < time.Second || n.After > maxAfter {
		f.add("notify.after", "%s is out of range: use \"1s\" to \"1h\"", n.After)
	}
	if n.Timeout != 0 && n.Timeout < time.Second || n.Timeout > maxTimeout {
		f.add("notify.timeout", "%s is out of range: use \"1s\" to \"5m\"", n.Timeout)
	}
	if strings.ContainsFunc(n.Name, func(r rune) bool { return r < ' ' }) {
		f.add("notify.name", "has more than one line")
	}
}

func (n *Notify) checkWebhook(f *problems) {
	switch _, err := n.URL(); {
	case n.Webhook != "" && n.WebhookFile != "":
		f.add("notify.webhook", "and notify.webhook_file are both set: keep one")
	case err != nil && n.WebhookFile != "":
		f.add("notify.webhook_file", "%s", err)
	case err != nil:
		f.add("notify.webhook", "%s", err)
	}
	if _, err := n.Headers(); err != nil {
		f.add("notify.headers_file", "%s", err)
	}
}

// URL returns the webhook's URL, or nil if there is none. Errors never include the URL,
// because it is a credential.
func (n *Notify) URL() (*url.URL, error) {
	text := n.Webhook
	if n.WebhookFile != "" {
		b, err := ReadPrivate(n.WebhookFile, missingFileHint)
		if err != nil {
			return nil, err
		}
		text = strings.TrimSpace(string(b))
	} else if text == "" {
		return nil, nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" {
		return nil, errors.New("is not a webhook URL: use https://HOST/PATH")
	}
	return u, nil
}

// headerName matches a valid HTTP header name (RFC 9110).
var headerName = regexp.MustCompile("^[A-Za-z0-9!#$%&'*+.^_`|~-]+$")

// Headers reads the webhook's HTTP headers from HeadersFile, which has one "Name: value" per line.
func (n *Notify) Headers() (http.Header, error) {
	h := http.Header{}
	if n.HeadersFile == "" {
		return h, nil
	}
	b, err := ReadPrivate(n.HeadersFile, missingFileHint)
	if err != nil {
		return nil, err
	}
	lines := bufio.NewScanner(bytes.NewReader(b))
	for i := 1; lines.Scan(); i++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, value, ok := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		if !ok || !headerName.MatchString(name) || value == "" || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
			return nil, fmt.Errorf("%s: line %d is not of the form Name: value", n.HeadersFile, i)
		}
		h.Add(name, value)
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("%s: %w", n.HeadersFile, err)
	}
	return h, nil
}

const missingFileHint = "correct the path, or write the file"
