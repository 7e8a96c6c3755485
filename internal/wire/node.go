// This file checks that the node that answers at an address is the expected one.

package wire

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
)

// ErrOtherNode means that a different node answers at the intended node's address.
var ErrOtherNode = errors.New("another node answers at the expected node's address")

// CheckNode returns [ErrOtherNode] unless the peer of a connection from [Dial] is the given node. The address is not
// proof, because a reinstalled host comes back as a new node. Connections without TLS, used only in tests, pass.
func CheckNode(conn net.Conn, node string) error {
	c, ok := conn.(*tls.Conn)
	if !ok {
		return nil
	}
	state := c.ConnectionState()
	if is := PeerName(&state); is != node {
		return fmt.Errorf("%w: found %s instead of %s", ErrOtherNode, is, node)
	}
	return nil
}
