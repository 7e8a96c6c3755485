// This file defines which keys of ha.toml can be set for the whole cluster, and merges them with a host's own.

package config

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"ha/internal/coded"
	"ha/mysqlctl/option"
)

const (
	// WebhookKey is the cluster-wide setting that is a credential.
	WebhookKey = "notify.webhook"
	// Hidden is shown in place of a credential.
	Hidden = "(hidden)"
)

// SharedKeys are the cluster-wide settings other than mysqld's options.
var SharedKeys = []string{"http.listen", "http.agent_check", WebhookKey, "notify.name", "notify.severity", "notify.after", "notify.timeout"}

// ParseShared turns KEY=VALUE arguments into changes of cluster-wide settings. An empty value removes a setting.
func ParseShared(args []string) (map[string]string, error) {
	var f problems
	values := map[string]string{}
	for _, arg := range args {
		key, value, hasValue := strings.Cut(arg, "=")
		if text, isOption := strings.CutPrefix(arg, OptionPrefix); isOption {
			if key = OptionPrefix + option.Name(text); value != "" {
				value = option.Option(text).Value()
			}
		}
		_, twice := values[key]
		switch why := whyNotShared(key, value); {
		case !hasValue:
			f.add(key, "has no value: write KEY=VALUE, or KEY= to remove it")
		case twice:
			f.add(key, "given twice")
		case why != "":
			f.add(key, "%s", why)
		}
		values[key] = value
	}
	if len(f) > 0 {
		return nil, coded.Usage("%s", strings.Join(f, "\n  "))
	}
	_, err := new(Config).WithShared(values)
	return values, err
}

func whyNotShared(key, value string) string {
	switch name, isOption := strings.CutPrefix(key, OptionPrefix); {
	case strings.ContainsFunc(value, unicode.IsControl):
		return "has a control character or more than one line"
	case isOption && value == "", slices.Contains(SharedKeys, key):
		return ""
	case isOption:
		return cmp.Or(whyNotSharedOption(name, value), whyUnsafe(name, value))
	case key != "mysql.options" && slices.Contains(configKeys(reflect.TypeFor[Config](), ""), key):
		if strings.HasPrefix(key, "backup.") || strings.HasPrefix(key, "archive.") {
			return "use `ha backup config`"
		}
		return "is a setting of one host: put it into that host's ha.toml"
	}
	return fmt.Sprintf("no such setting: use %sNAME, %s", OptionPrefix, strings.Join(SharedKeys, ", "))
}

// Overrides returns the host's own values for the keys that can be cluster-wide, without credentials.
func (c *Config) Overrides() map[string]string {
	n := c.Notify.withoutDefaults()
	own := map[string]string{"http.listen": c.HTTP.Listen, "http.agent_check": c.HTTP.AgentCheck, "notify.name": n.Name, "notify.severity": n.Severity}
	if n.HasWebhook() {
		own[WebhookKey] = Hidden
	}
	for key, d := range n.durations() {
		if *d != 0 {
			own[key] = d.String()
		}
	}
	for name, o := range option.Parse(c.MySQL.Options) {
		if whyNotSharedOption(name, o.Value()) == "" {
			own[OptionPrefix+name] = cmp.Or(o.Value(), EmptyValue)
		}
	}
	for _, v := range slices.Concat(c.MySQL.PrimaryVariables.List(), c.MySQL.ReplicaVariables.List()) {
		own[OptionPrefix+v.Name] = "(by role)"
	}
	maps.DeleteFunc(own, func(_, value string) bool { return value == "" })
	return own
}

// WithShared returns the configuration with cluster-wide values for the keys of [http] and [notify] that the host
// has not set. It returns usage errors.
func (c *Config) WithShared(values map[string]string) (*Config, error) {
	var f problems
	out := *c
	out.Notify = c.Notify.withoutDefaults()
	h, n := &out.HTTP, &out.Notify
	if h.Listen == "" {
		h.Listen = out.sharedAddress(&f, "http.listen", WithPort(values["http.listen"], DefaultHTTPPort))
	}
	if h.AgentCheck == "" {
		h.AgentCheck = out.sharedAddress(&f, "http.agent_check", values["http.agent_check"])
	}
	if !n.HasWebhook() {
		n.Webhook = values[WebhookKey]
		if _, err := n.URL(); err != nil {
			f.add(WebhookKey, "%s", err)
		}
	}
	setDefault(&n.Name, values["notify.name"])
	setDefault(&n.Severity, values["notify.severity"])
	for key, field := range n.durations() {
		d, _ := time.ParseDuration(values[key])
		if d == 0 && values[key] != "" {
			f.add(key, "%q is not a duration like 30s", values[key])
		}
		setDefault(field, d)
	}
	n.setDefaults()
	n.checkValues(&f)
	return &out, f.err()
}

// sharedAddress returns where this host listens for a cluster-wide address. Without a host, that is where the agent listens.
func (c *Config) sharedAddress(f *problems, key, addr string) string {
	if addr == "" {
		return ""
	}
	host, text, _ := net.SplitHostPort(addr)
	number, err := strconv.ParseUint(text, 10, 16)
	port := strconv.FormatUint(number, 10)
	usesPort := func(addr string) bool { return strings.HasSuffix(addr, ":"+port) }
	switch {
	case err != nil || number == 0 || host != "" && !unspecified(host) && !loopback(host):
		f.add(key, "%q is not an address for all hosts: use :PORT, 0.0.0.0:PORT or 127.0.0.1:PORT", addr)
	case int(number) == c.MySQL.Port || slices.ContainsFunc([]string{c.Listen, c.HTTP.Listen, c.HTTP.AgentCheck}, usesPort):
		f.add(key, "port %s is already used by the agent or by mysqld: choose another", port)
	}
	return net.JoinHostPort(cmp.Or(host, hostOf(c.Listen)), port)
}
