package commands

import (
	"encoding"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/backup"
	"ha/config"
	"ha/internal/coded/codes"
)

// The released interface stays compatible: commands, flags, codes, configuration keys and the
// fields of all documents. An entry may be removed only if its result was wrong.
func TestReleasedSurfaceStays(t *testing.T) {
	today := surface()
	for _, release := range []string{"d7daf90", "05f16fe", "2eed7a99", "cb30f977"} {
		text, err := os.ReadFile("../testdata/released/" + release + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); !slices.Contains(today, line) {
				t.Errorf("gone since %s: %s", release, line)
			}
		}
	}
}

func surface() []string {
	out := flagsOf("ha", newApp(io.Discard, io.Discard).Commands)
	for _, v := range []any{
		api.Status{}, api.Self{}, api.Ping{}, api.JoinRequest{}, api.JoinReply{}, api.HandOver{}, api.Note{}, api.StepDown{}, api.StepDownReply{},
		api.BackupRequest{}, api.BackupProgress{}, api.CopyRequest{}, api.CopyEnd{}, api.Ask{}, api.Begun{}, api.Outcome{}, api.Policy{}, api.SetPolicy{},
		api.Events{}, api.AskRebuild{}, api.RebuildBegun{}, api.Rebuilds{}, backup.Entry{}, backup.Restored{},
	} {
		t := reflect.TypeOf(v)
		out = append(out, fieldsOf(t.Name(), "json", t)...)
	}
	out = append(out, fieldsOf("Manifest", "json", reflect.TypeOf(backup.Fetch).Out(0))...)
	out = append(out, fieldsOf("ha.toml", "toml", reflect.TypeFor[config.Config]())...)
	for _, g := range codes.Groups {
		for _, c := range g.Codes {
			out = append(out, "code "+c.Word)
		}
	}
	return out
}

// flagsOf lists all commands with their flags.
func flagsOf(path string, commands []*cli.Command) []string {
	var out []string
	for _, c := range commands {
		at := path + " " + c.Name
		out = append(out, "command "+at)
		for _, f := range c.Flags {
			takes := "a value"
			if _, ok := f.(*cli.BoolFlag); ok {
				takes = "nothing"
			}
			for _, name := range f.Names() {
				out = append(out, "flag "+at+" "+name+", takes "+takes)
			}
		}
		out = append(out, flagsOf(at, c.Subcommands)...)
	}
	return out
}

// fieldsOf lists the fields of a type recursively, under the names in the given struct tag.
func fieldsOf(path, tag string, t reflect.Type, within ...reflect.Type) []string {
	text := reflect.TypeFor[encoding.TextMarshaler]()
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case t.Implements(text) || reflect.PointerTo(t).Implements(text):
		return []string{tag + " " + path + " text"}
	case slices.Contains(within, t):
		return nil
	}
	switch t.Kind() {
	case reflect.Slice, reflect.Array:
		return fieldsOf(path+"[]", tag, t.Elem(), within...)
	case reflect.Map:
		return fieldsOf(path+"{}", tag, t.Elem(), within...)
	case reflect.Struct:
		var out []string
		for i := range t.NumField() {
			f := t.Field(i)
			name, _, _ := strings.Cut(f.Tag.Get(tag), ",")
			switch {
			case name == "-" || !f.IsExported() && !f.Anonymous:
			case name == "" && f.Anonymous:
				out = append(out, fieldsOf(path, tag, f.Type, append(within, t)...)...)
			default:
				if name == "" {
					name = f.Name
				}
				out = append(out, fieldsOf(path+"."+name, tag, f.Type, append(within, t)...)...)
			}
		}
		return out
	case reflect.String:
		return []string{tag + " " + path + " text"}
	case reflect.Bool:
		return []string{tag + " " + path + " boolean"}
	}
	return []string{tag + " " + path + " number"}
}
