// This file turns Xenon's leader commands into virtual IPs and hooks.

package xenon

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

const (
	startKey = "raft.leader-start-command"
	stopKey  = "raft.leader-stop-command"
)

// leaderCommands translates Xenon's leader start and stop commands into virtual IPs and hooks.
func (t *translation) leaderCommands() {
	start, stop := t.script(startKey), t.script(stopKey)
	var addrs []netip.Addr
	vips := func(key string, all []step) {
		for _, s := range all {
			switch {
			case s.kind != addsAddress || slices.Contains(addrs, s.addr):
			case s.dev == "lo":
				t.notTranslated(key,
					"the command adds an address to the loopback interface, as an LVS load balancer requires; "+
						"ha does not move such an address, so add it when the host boots")
			default:
				addrs = append(addrs, s.addr)
				t.file.table("[[vip]]")
				t.file.set("address", s.addr.String(), "")
				if s.dev != "" {
					t.file.set("interface", s.dev, "")
				}
				t.translated(key, "[[vip]] %s", s.addr)
			}
		}
	}
	vips(startKey, start)
	if len(addrs) == 0 {
		vips(stopKey, stop) // `xenoncli init` swaps the start and stop commands, so look in the stop command too
	}
	begun := false
	for _, h := range []struct {
		key, hook string
		steps     []step
	}{{startKey, "on_promote", start}, {stopKey, "on_demote", stop}} {
		text, why := hook(t.text(h.key), h.steps, addrs)
		switch {
		case why != "":
			t.notTranslated(h.key, "%s: copy the parts of the command that do not manage the virtual IP to `hooks.%s`", why, h.hook)
		case text != "":
			if !begun {
				begun = true
				t.file.table("[hooks]")
			}
			t.file.set(h.hook, []string{"bash", "-c", text}, "")
			t.translated(h.key, "hooks.%s", h.hook)
			t.out.Private = t.out.Private || t.mayHoldPassword(text)
			if len(addrs) == 0 {
				t.out.Todo = append(t.out.Todo, "check whether `hooks."+h.hook+"` puts an address on an interface: if so, use a [[vip]] instead")
			}
		case len(h.steps) > 0 && !t.done[h.key]:
			if len(addrs) > 0 {
				t.translated(h.key, "[[vip]] %s", addrs[0])
			} else {
				t.notTranslated(h.key, "the command does nothing")
			}
		}
	}
}

func (t *translation) script(key string) []step {
	e, given := t.get(key)
	if !given || t.placeholder(e) {
		return nil
	}
	return steps(e.value)
}

// hook converts a Xenon leader command into a hook by removing the commands that manage a virtual IP.
// If they cannot be removed safely, why gives the reason.
func hook(line string, all []step, addrs []netip.Addr) (text, why string) {
	if !slices.ContainsFunc(all, func(s step) bool { return s.kind == otherWork }) {
		return "", ""
	}
	text = line
	if slices.ContainsFunc(all, step.managesAddress) {
		if slices.ContainsFunc(all, func(s step) bool { return s.nested }) {
			return "", "the command manages an IP address within a script"
		}
		text = without(all)
	}
	for _, a := range addrs {
		named := regexp.MustCompile(`(^|[^0-9A-Fa-f.:])` + regexp.QuoteMeta(a.String()) + `($|[^0-9A-Fa-f.])`)
		if !named.MatchString(text) {
			continue
		}
		if len(addrs) > 1 || strings.Contains(text, "'") {
			return "", "the command names a virtual IP literally, but a hook must read it from $HA_VIP"
		}
		for named.MatchString(text) {
			text = named.ReplaceAllString(text, "${1}$$HA_VIP${2}")
		}
	}
	return text, ""
}

func (s step) managesAddress() bool { return s.kind == addsAddress || s.kind == altersAddress }

// without joins the steps into a command line, leaving out those that manage an IP address.
func without(all []step) (text string) {
	gone, useful := false, false
	for _, s := range all {
		if s.managesAddress() || gone && s.join == "||" { // also drop the "|| ..." that handles the failure of a dropped command
			gone = true
			continue
		}
		switch {
		case text == "":
		case s.join == "&&" || s.join == "||":
			text += " " + s.join + " "
		case s.join == "&":
			text += " "
		default:
			text += s.join + " "
		}
		text = text + s.text
		gone = false
		useful = useful || s.kind == otherWork
	}
	if !useful {
		return ""
	}
	return text
}

// credential matches what may be a password in a command.
var credential = regexp.MustCompile(`(?i)(pass(wd|word)?|pwd|token|secret|key)\S*[=: ]|\s-p\S|://\S+@|authorization`)

func (t *translation) mayHoldPassword(text string) bool {
	for _, key := range []string{"mysql.passwd", "replication.passwd", "backup.ssh-passwd"} {
		if p := t.text(key); p != "" && strings.Contains(text, p) {
			return true
		}
	}
	return credential.MatchString(text)
}
