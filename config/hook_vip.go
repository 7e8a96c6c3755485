package config

import (
	"bytes"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// maxScript is how many bytes of a hook's script are searched for commands that manage a virtual IP.
const maxScript = 256 << 10

// text returns a hook's arguments and the contents of the scripts that it runs, to be searched for virtual IPs.
// It does not read other files that the hook names, because an IP in a log file would be a false match.
func (h Hook) text() string {
	text := strings.Join(h, " ")
	for _, word := range h.programs() {
		path, err := exec.LookPath(word)
		if err != nil { // an interpreter can run a file that is not executable
			path = word
		}
		text += "\n" + script(path)
	}
	return text
}

// programs returns the programs and scripts that a hook runs.
func (h Hook) programs() (out []string) {
	commands := [][]string{h}
	for i := 0; i < len(commands); i++ {
		words := commands[i]
		if at := slices.IndexFunc(words, interprets); at >= 0 && at+2 < len(words) && words[at+1] == "-c" {
			commands = append(commands, shellCommands(words[at+2])...)
		}
		for _, w := range words {
			if w = bare(w); strings.HasPrefix(w, "-") || strings.Contains(w, "=") || slices.Contains(prefixes, w) {
				continue
			}
			if filepath.IsAbs(w) || len(out) == 0 {
				out = append(out, w)
			}
			if w != "." && w != "source" && !interprets(w) {
				break
			}
		}
	}
	return out
}

// shellCommands returns the words of each simple command in source.
func shellCommands(source string) (commands [][]string) {
	file, err := syntax.NewParser().Parse(strings.NewReader(source), "")
	if err != nil { // source is not shell code
		return splitCommands(source)
	}
	syntax.Walk(file, func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok {
			var words []string
			for _, arg := range call.Args {
				words = append(words, bare(source[arg.Pos().Offset():arg.End().Offset()]))
			}
			commands = append(commands, words)
		}
		return true
	})
	return commands
}

// splitCommands splits a script in any language into commands, at newlines and shell operators.
func splitCommands(text string) (commands [][]string) {
	for _, command := range separator.Split(continued.ReplaceAllString(text, " "), -1) {
		commands = append(commands, strings.Fields(command))
	}
	return commands
}

// prefixes are the shell words, such as sudo, that may precede the program's name in a command.
var prefixes = []string{"sudo", "exec", "env", "nohup", "command", "time", "if", "then", "else", "elif", "while", "until", "do", "!", ""}

// interprets reports whether program is an interpreter, which runs the script named after it.
func interprets(program string) bool {
	name := strings.TrimRight(filepath.Base(program), "0123456789.")
	return slices.Contains([]string{"sh", "bash", "dash", "ksh", "zsh", "python", "perl"}, name)
}

// script returns the contents of a file without its comment lines, or "" if it is not a text file.
func script(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return ""
	}
	f, err := os.Open(filepath.Clean(path))
	if err != nil {
		return "" // the agent cannot run a script that it cannot read
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxScript))
	if err != nil || bytes.IndexByte(b, 0) >= 0 {
		return ""
	}
	return comment.ReplaceAllString(string(b), "")
}

var (
	comment   = regexp.MustCompile(`(?m)^[ \t]*#.*$`)
	continued = regexp.MustCompile(`\\\r?\n`)
	separator = regexp.MustCompile("[;&|(\n`]+")
	vipName   = regexp.MustCompile(`\bHA_VIP\b`)
)

// managesVIP returns the first command in a hook's text that may add, remove or announce the
// addresses in $HA_VIP, or "". If the text mentions HA_VIP, every address-changing command without
// a literal IP address counts. No shell parser is used, because the text can be in any language.
func managesVIP(text string) string {
	if !vipName.MatchString(text) {
		return ""
	}
	for _, words := range splitCommands(text) {
		for i, w := range words {
			if changesAddress(filepath.Base(bare(w)), words[i+1:]) && !slices.ContainsFunc(words, literal) {
				return strings.Join(words[i:], " ")
			}
		}
	}
	return ""
}

// changesAddress reports whether a command adds, removes or announces an address.
func changesAddress(program string, args []string) bool {
	switch program {
	case "ip":
		for i := 1; i < len(args); i++ {
			verb := bare(args[i])
			if begins("address", bare(args[i-1])) && (strings.Contains(args[i], "$") ||
				slices.ContainsFunc([]string{"add", "replace", "change", "append", "delete"}, func(v string) bool { return begins(v, verb) })) {
				return true
			}
		}
	case "ifconfig":
		return len(args) > 1 && slices.ContainsFunc(args[1:], func(a string) bool { return !slices.Contains([]string{"up", "down"}, bare(a)) })
	case "nmcli":
		return slices.ContainsFunc(args, func(a string) bool { return strings.HasSuffix(bare(a), ".addresses") })
	case "arping", "arpsend", "send_arp", "ndsend":
		return len(args) > 0
	}
	return false
}

// begins reports whether word is keyword or a prefix of it. The ip command accepts such abbreviations.
func begins(keyword, word string) bool { return word != "" && strings.HasPrefix(keyword, word) }

// bare strips quotes, brackets and the like from both ends of a word.
func bare(word string) string { return strings.Trim(word, "\"'()[]{},$") }

// literal reports whether word is an IP address other than a netmask.
func literal(word string) bool {
	host, _, _ := strings.Cut(bare(word), "/")
	_, err := netip.ParseAddr(host)
	return err == nil && !strings.HasPrefix(host, "255.")
}
