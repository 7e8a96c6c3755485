package protocol

import (
	"fmt"
	"testing"

	"github.com/go-mysql-org/go-mysql/mysql"
)

func TestParseLogin(t *testing.T) {
	for _, c := range []struct {
		capabilities uint32
		fields, want string
	}{
		{mysql.CLIENT_PROTOCOL_41, "u\x00\x01r", "u,r,,mysql_native_password,"},
		{LoginCapabilities, "u\x00\x00s\x00p", "u,,s,p,"},
		{LoginCapabilities | Compression, "u\x00\xfc\x01\x00rs\x00p\x00\x08\x01j\x01w\x01k\x01v\x03", "u,r,s,p,v"},
		{LoginCapabilities, "u\x00\x05r", "malformed packet"},
		{0, "u\x00\x01r", "malformed packet"},
	} {
		l, err := ParseLogin(append(Login{Capabilities: c.capabilities}.SSLRequest(), c.fields...))
		got := fmt.Sprintf("%s,%s,%s,%s,%s", l.User, l.Response, l.Schema, l.Plugin, l.Attribute("k"))
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%q: got %q, want %q", c.fields, got, c.want)
		}
	}
}

func TestParseError(t *testing.T) {
	for packet, want := range map[string]Error{"\xff\x15\x04#28000no": {1045, "28000", "no"}, "\xff\x10\x04full": {1040, "", "full"}, "\xff": {}} {
		if got := ParseError([]byte(packet)); *got != want {
			t.Errorf("%q: got %+v, want %+v", packet, *got, want)
		}
	}
}

func TestWithMessage(t *testing.T) {
	const head, reports = "\x00\x00\x00\x02\x40\x00\x00", "\x04\x01\x02\x01s"
	for ok, want := range map[string]string{
		head:                    head + "\x03new",
		head + "\x01x":          head + "\x03new",
		head + "\x00" + reports: head + "\x03new" + reports,
		head[:3]:                head[:3],
	} {
		if got := WithMessage([]byte(ok), []byte("new")); string(got) != want {
			t.Errorf("%q became %q, want %q", ok, got, want)
		}
	}
}
