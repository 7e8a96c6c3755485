package protocol

import (
	"bytes"
	"errors"
	"io"
	"net"
	"reflect"
	"testing"
	"testing/iotest"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// memoryConn reads from a reader and collects what is written.
type memoryConn struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (c *memoryConn) Read(p []byte) (int, error)  { return c.in.Read(p) }
func (c *memoryConn) Write(p []byte) (int, error) { return c.out.Write(p) }

func reading(data []byte) *Conn { return NewConn(&memoryConn{in: bytes.NewReader(data)}) }

func frames(packets ...string) []byte {
	var sink memoryConn
	c := NewConn(&sink)
	for _, p := range packets {
		c.WritePacket([]byte(p))
	}
	_ = c.Flush()
	return sink.out.Bytes()
}

func TestPacketsOfEverySizeClass(t *testing.T) {
	for _, size := range []int{0, 1, 764, 769, bufferSize, bufferSize + 1, maxFrame - 1, maxFrame, maxFrame + 1} {
		payload := bytes.Repeat([]byte("0123456"), size/7+1)[:size]
		c := NewConn(&memoryConn{in: iotest.HalfReader(bytes.NewReader(frames(string(payload), string(payload)+"x", "next")))})
		if got, err := c.ReadPacket(size); err != nil || !bytes.Equal(got, payload) {
			t.Fatalf("size %d: read %d bytes, %v", size, len(got), err)
		}
		c.Shrink()
		if _, err := c.ReadPacket(size); !errors.Is(err, ErrTooLarge) {
			t.Fatalf("size %d: a larger packet gave %v", size, err)
		}
		if got, _ := c.ReadPacket(4); string(got) != "next" {
			t.Fatalf("size %d: the next packet is %q", size, got)
		}
	}
}

func TestClientsGetOnlyTheUsualReports(t *testing.T) {
	const plain, tracked, changed, schema = "\x00\x00\x00\x02\x00\x00\x00", "\x00\x00\x00\x02\x40\x00\x00\x00", "\x02\x011", "\x01\x02\x01s"
	for sent, want := range map[string]string{
		tracked + "\x03" + changed:          plain,
		tracked + "\x04" + schema:           tracked + "\x04" + schema,
		tracked + "\x07" + changed + schema: tracked + "\x04" + schema,
	} {
		var sink memoryConn
		c := NewConn(&sink)
		c.Capabilities = mysql.CLIENT_SESSION_TRACK
		if err := c.SendOK([]byte(sent)); err != nil || !bytes.Equal(sink.out.Bytes(), frames(want)) {
			t.Errorf("%q became %q, %v", sent, sink.out.Bytes(), err)
		}
	}
}

// Whatever can be decoded is the same after encoding and decoding it again.
func FuzzHandshake(f *testing.F) {
	login := Login{Capabilities: LoginCapabilities, User: "u", Schema: "s", Plugin: "p", Response: []byte("r"), Attributes: []byte("\x0c_client_name\x01x")}
	f.Add(login.Packet())
	f.Add(login.ChangeUserPacket())
	f.Add(Greeting{Version: "8.4.2", Nonce: make([]byte, nonceSize), Plugin: "p"}.Packet())
	f.Add([]byte("\xff\x15\x04#28000denied"))
	f.Fuzz(func(t *testing.T, packet []byte) {
		ParseAuthSwitch(packet)
		_, _ = ParseChangeUser(packet, login)
		if g, err := ParseGreeting(packet); err == nil {
			if again, err := ParseGreeting(g.Packet()); err != nil || !reflect.DeepEqual(g, again) {
				t.Fatalf("%+v became %+v, %v", g, again, err)
			}
		}
		if l, err := ParseLogin(packet); err == nil {
			l.Capabilities |= LoginCapabilities
			if again, err := ParseLogin(l.Packet()); err != nil || !bytes.Equal(l.Packet(), again.Packet()) || l.Attribute("_client_name") != again.Attribute("_client_name") {
				t.Fatalf("%+v became %+v, %v", l, again, err)
			}
		}
	})
}

// A client that wants all reports gets the server's packets unchanged, except for the ID of a prepared statement.
func FuzzReply(f *testing.F) {
	const column, eof = "\x03def\x00\x00\x00\x01v\x00\x0c\x08\x00\x01\x00\x00\x00\x08\x00\x00\x00\x00\x00", "\xfe\x00\x00\x02\x00"
	const ok = "\x00\x00\x00\x02\x40\x00\x00\x00\x06\x00\x04\x01a\x01b"
	f.Add(mysql.COM_QUERY, false, frames("\x01", column, eof, "\x011", "\xfb", eof))
	f.Add(mysql.COM_QUERY, true, frames("\x01", column, "\x011", "\xfe\x00\x00\x08\x00\x00\x00", ok))
	f.Add(mysql.COM_QUERY, true, frames("\xfbfile", ok))
	f.Add(mysql.COM_STMT_PREPARE, false, frames("\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00", column, eof))
	f.Add(mysql.COM_STMT_FETCH, false, frames("\x00\x00", "\xff\x15\x04#28000denied"))
	f.Fuzz(func(t *testing.T, command byte, deprecateEOF bool, answer []byte) {
		relay := func(client *Conn) error {
			server := reading(answer)
			if deprecateEOF {
				server.Capabilities = mysql.CLIENT_DEPRECATE_EOF
			}
			var r Reply
			return errors.Join(r.Relay(command, server, client, Options{StatementID: 1}), r.EachChange(func(Tracker, []byte, []byte) {}))
		}
		_ = relay(nil)
		filtered := reading(nil)
		filtered.Capabilities = mysql.CLIENT_SESSION_TRACK
		_ = relay(filtered)
		sink := &memoryConn{in: bytes.NewReader(frames("data", ""))}
		client := NewConn(sink)
		client.Capabilities, client.AllReports = mysql.CLIENT_SESSION_TRACK, true
		if relay(client) != nil || command == mysql.COM_STMT_PREPARE {
			return
		}
		_ = client.Flush()
		sent, received := reading(answer), reading(sink.out.Bytes())
		for got, err := received.ReadPacket(maxFrame); err == nil; got, err = received.ReadPacket(maxFrame) {
			if want, _ := sent.ReadPacket(maxFrame); !bytes.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	})
}
