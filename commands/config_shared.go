// This file shows the cluster-wide settings that have keys in ha.toml.

package commands

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wire"
)

const notSet = "(not set)"

func renderSharedChange(s api.SharedSettings, keys []string) string {
	var b strings.Builder
	b.WriteString(changes(api.Policy{Changed: s.Changed}))
	for _, key := range keys {
		if text := exceptions(s, key); text != "" {
			fmt.Fprintf(&b, "%s: %s\n", key, text)
		}
	}
	return b.String() + hostNotes(s.Hosts...)
}

// renderShared lists the cluster's values, and the hosts that have others.
func renderShared(s api.SharedSettings) string {
	if len(s.Values) == 0 {
		return ""
	}
	var rows []table.Row
	for _, key := range slices.Sorted(maps.Keys(s.Values)) {
		rows = append(rows, table.Row{key, s.Values[key], exceptions(s, key)})
	}
	return "\n" + plainTable(table.Row{"on all hosts", "value", "except"}, rows) + "\n" + hostNotes(s.Hosts...)
}

// exceptions describes the hosts on which the cluster's value is not in effect.
func exceptions(s api.SharedSettings, key string) string {
	nodes := map[string][]string{}
	for _, h := range s.Hosts {
		if v, has := h.Values[key]; has && v != (api.HostValue{Value: s.Values[key], Source: api.FromCluster}) {
			text := cmp.Or(v.Value, notSet) + " (" + describeSource(v) + ")"
			nodes[text] = append(nodes[text], h.Node)
		}
	}
	var parts []string
	for text, names := range nodes {
		parts = append(parts, strings.Join(names, ", ")+": "+text)
	}
	slices.Sort(parts)
	return strings.Join(parts, "; ")
}

func describeSource(v api.HostValue) string {
	switch {
	case v.Error != "":
		return v.Source + ", after a restart, because SET GLOBAL failed: " + v.Error
	case v.Pending:
		return v.Source + ", after a restart"
	}
	return v.Source
}

func hostNotes(hosts ...api.HostSettings) string {
	var b strings.Builder
	var pending []string
	for _, h := range hosts {
		if h.Note != "" {
			fmt.Fprintf(&b, "%s: %s\n", h.Node, h.Note)
		}
		for key, v := range h.Values {
			if v.Pending {
				pending = append(pending, key)
			}
		}
	}
	if len(pending) > 0 {
		slices.Sort(pending)
		fmt.Fprintf(&b, "waiting for a restart: %s\nnext: ha mysqld restart --pending\n", strings.Join(slices.Compact(pending), ", "))
	}
	return b.String()
}

// renderHostSettings lists one host's values with their sources.
func renderHostSettings(h api.HostSettings) string {
	if len(h.Values) == 0 {
		return hostNotes(h)
	}
	var rows []table.Row
	for _, key := range slices.Sorted(maps.Keys(h.Values)) {
		rows = append(rows, table.Row{key, cmp.Or(h.Values[key].Value, notSet), describeSource(h.Values[key])})
	}
	return "\n" + plainTable(table.Row{"setting", "value", "from"}, rows) + "\n" + hostNotes(h)
}

// showHTTPCredential prints the cluster's HTTP token or the certificate of its authority.
func showHTTPCredential(c *cli.Context, name string) error {
	if name != "http.token" && name != "http.ca" {
		return coded.Usage("ha config show: unexpected argument %q", name).WithHint("Name http.token or http.ca, or nothing to list the settings.")
	}
	running, err := findRunning(c) // proves that the secret is the cluster's
	if err != nil {
		return err
	}
	secrets := wire.ReadSecrets(running.Secret)
	ca, err := secrets.HTTPAuthority()
	if err != nil {
		return coded.Failed("%s: %w", name, err).WithHint("Set secret_file, or http.token_file and http.certificate, in ha.toml.")
	}
	value := strings.TrimSpace(string(ca))
	if name == "http.token" {
		value = secrets.HTTPToken()
	}
	return printResult(c, map[string]string{name: value}, value+"\n")
}
