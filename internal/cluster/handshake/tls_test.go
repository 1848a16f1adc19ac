package handshake

import (
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/peertls"
)

// located is a connection whose peer has a given address.
type located struct {
	net.Conn
	ip net.IP
}

func (c located) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.ip} }

// negotiate runs a handshake, and returns for the dialer and the acceptor "TLS", "plain" or the error.
func negotiate(a, b net.Conn, dialer, acceptor TLSMode) (outcomes [2]string) {
	describe := func(c net.Conn, err error) string {
		if err != nil {
			return err.Error()
		}
		_, encrypted := c.(*peertls.Conn)
		return map[bool]string{true: "TLS", false: "plain"}[encrypted]
	}
	done := make(chan string)
	go func() { done <- describe(Welcome(b, NewCredentials("secret", acceptor))) }()
	outcomes[0] = describe(Greet(a, NewCredentials("secret", dialer)))
	outcomes[1] = <-done
	return outcomes
}

// A side with TLSDisabled greets as older releases do.
func TestWhenStreamsAreEncrypted(t *testing.T) {
	near, far, refused := net.IPv4(127, 0, 0, 1), net.IPv4(192, 0, 2, 1), ErrPlainText.Error()
	for _, c := range []struct {
		modes [2]TLSMode
		peers [2]net.IP
		want  [2]string
	}{
		{[2]TLSMode{}, [2]net.IP{far, far}, [2]string{"TLS", "TLS"}},
		{[2]TLSMode{}, [2]net.IP{far, near}, [2]string{"TLS", "TLS"}}, // through a proxy
		{[2]TLSMode{}, [2]net.IP{near, near}, [2]string{"plain", "plain"}},
		{[2]TLSMode{TLSEnforcing}, [2]net.IP{near, near}, [2]string{"TLS", "TLS"}},
		{[2]TLSMode{TLSDisabled}, [2]net.IP{far, far}, [2]string{"plain", "plain"}},
		{[2]TLSMode{TLSDisabled, TLSEnforcing}, [2]net.IP{far, far}, [2]string{"plain", refused}},
	} {
		for i := range 2 {
			a, b := net.Pipe()
			got := negotiate(located{a, c.peers[i]}, located{b, c.peers[1-i]}, c.modes[i], c.modes[1-i])
			require.Equal(t, [2]string{c.want[i], c.want[1-i]}, got, "%v", c)
		}
	}
}

// unmarking removes the mark from the greetings that it writes.
type unmarking struct{ io.Writer }

func (w unmarking) Write(b []byte) (int, error) {
	return w.Writer.Write(bytes.Replace(b, []byte(tlsFlag), make([]byte, len(tlsFlag)), 1))
}

func TestRemovingTheMarksGivesNoPlainText(t *testing.T) {
	a, b := net.Pipe()
	got := negotiate(tape{in: a, out: unmarking{a}}, tape{in: b, out: unmarking{b}}, "", "")
	require.Equal(t, [2]string{ErrSecret.Error(), ErrSecret.Error()}, got)
}
