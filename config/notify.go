package config

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

// Notify is how people are told of what is wrong, and that it is over. The same stands on every
// host: the agent that coordinates tells for the cluster.
type Notify struct {
	Command Hook   `toml:"command"`
	Webhook string `toml:"webhook"` // URL; who knows it may often post there
	// WebhookFile has the URL instead, HeadersFile lines "Name: value" that go with each message.
	WebhookFile string `toml:"webhook_file"`
	HeadersFile string `toml:"headers_file"`
	// Name is what people call the cluster.
	Name     string        `toml:"name"`
	Severity string        `toml:"severity"` // from which on people are told: info, warning (the default), critical
	After    time.Duration `toml:"after"`    // that something has to last, or be gone. Default 10 s
	Timeout  time.Duration `toml:"timeout"`  // for one message on one way. Default 10 s
}

// On says that there is somebody to tell.
func (n *Notify) On() bool { return len(n.Command) > 0 || n.Posts() }

// Posts says that there is a webhook.
func (n *Notify) Posts() bool { return n.Webhook != "" || n.WebhookFile != "" }

func (n *Notify) setDefaults() {
	n.WebhookFile, n.HeadersFile = absolute(n.WebhookFile), absolute(n.HeadersFile)
	n.After, n.Timeout = inSeconds(n.After), inSeconds(n.Timeout)
	if !n.On() {
		return
	}
	setDefault(&n.Severity, "warning")
	if n.After == 0 {
		n.After = 10 * time.Second
	}
	if n.Timeout == 0 {
		n.Timeout = 10 * time.Second
	}
}

const (
	maxAfter   = time.Hour
	maxTimeout = 5 * time.Minute
)

func (c *Config) checkNotify(f *faults) {
	n := &c.Notify
	if !n.On() {
		if n.HeadersFile+n.Name+n.Severity != "" || n.After != 0 || n.Timeout != 0 {
			f.add("notify", "names neither a command nor a webhook: add one, or remove [notify]")
		}
		return
	}
	if len(n.Command) > 0 {
		if _, err := exec.LookPath(n.Command[0]); err != nil {
			f.add("notify.command", "%s cannot be run: %s", n.Command[0], cause(err))
		}
	}
	n.checkWebhook(f)
	switch n.Severity {
	case "info", "warning", "critical":
	default:
		f.add("notify.severity", "%q is unknown: use info, warning or critical", n.Severity)
	}
	if n.After < time.Second || n.After > maxAfter {
		f.add("notify.after", "%s is out of range: use \"1s\" to \"1h\"", n.After)
	}
	if n.Timeout < time.Second || n.Timeout > maxTimeout {
		f.add("notify.timeout", "%s is out of range: use \"1s\" to \"5m\"", n.Timeout)
	}
	if strings.ContainsFunc(n.Name, func(r rune) bool { return r < ' ' }) {
		f.add("notify.name", "has more than one line")
	}
}

func (n *Notify) checkWebhook(f *faults) {
	switch _, err := n.URL(); {
	case !n.Posts() && n.HeadersFile != "":
		f.add("notify.headers_file", "is for a webhook, and there is none: remove it")
		return
	case !n.Posts():
		return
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

// URL gives where messages are posted; nil: nowhere. No error shows it: whoever knows the
// address of a webhook may use it.
func (n *Notify) URL() (*url.URL, error) {
	text := n.Webhook
	if n.WebhookFile != "" {
		b, err := readPrivate(n.WebhookFile, noFile)
		if err != nil {
			return nil, err
		}
		text = strings.TrimSpace(string(b))
	} else if text == "" {
		return nil, nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" {
		return nil, errors.New("is no address of a webhook: use https://HOST/PATH")
	}
	return u, nil
}

// token is what the name of a header is made of (RFC 9110).
var token = regexp.MustCompile("^[A-Za-z0-9!#$%&'*+.^_`|~-]+$")

// Headers reads those that go with each message, as curl -H @FILE does.
func (n *Notify) Headers() (http.Header, error) {
	h := http.Header{}
	if n.HeadersFile == "" {
		return h, nil
	}
	b, err := readPrivate(n.HeadersFile, noFile)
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
		if !ok || !token.MatchString(name) || value == "" || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
			return nil, fmt.Errorf("%s: line %d is not of the form Name: value", n.HeadersFile, i)
		}
		h.Add(name, value)
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("%s: %w", n.HeadersFile, err)
	}
	return h, nil
}

// noFile is what to do where a file is missing.
const noFile = "correct the path, or write the file"

// readPrivate reads a file that holds a credential. missing says what to do where there is none.
func readPrivate(path, missing string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", path, cause(err), missing)
	}
	if info.Mode().Perm()&0o007 != 0 {
		return nil, fmt.Errorf("%s may be read by everybody on this host: chmod 600 %s", path, path)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: run as its owner, or change who may read it", path, cause(err))
	}
	return b, nil
}
