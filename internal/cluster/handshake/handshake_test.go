package handshake

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/remoting"
)

// tape is a connection that reads and writes where the test says. It is not on loopback.
type tape struct {
	net.Conn
	in  io.Reader
	out io.Writer
}

func (c tape) Read(b []byte) (int, error)  { return c.in.Read(b) }
func (c tape) Write(b []byte) (int, error) { return c.out.Write(b) }
func (c tape) RemoteAddr() net.Addr        { return &net.TCPAddr{} }

func playing(b []byte) tape { return tape{in: bytes.NewReader(b), out: io.Discard} }

func dialing(c net.Conn, secret string) error {
	_, err := Greet(c, NewCredentials(secret, ""))
	return err
}

func accepting(c net.Conn, secret string) error {
	_, err := Welcome(c, NewCredentials(secret, ""))
	return err
}

// shake runs a handshake, and returns what the dialer and the acceptor have written, and their errors.
func shake(dialer, acceptor string) (said [2]bytes.Buffer, errs [2]error) {
	a, b := net.Pipe()
	done := make(chan error)
	go func() { done <- accepting(tape{in: b, out: io.MultiWriter(b, &said[1])}, acceptor) }()
	errs[0] = dialing(tape{in: a, out: io.MultiWriter(a, &said[0])}, dialer)
	errs[1] = <-done
	return said, errs
}

func TestTheSecretIsProvedAndNeverSent(t *testing.T) {
	secret := rand.Text()
	said, errs := shake(secret, secret)
	require.Equal(t, [2]error{}, errs)
	require.NotContains(t, said[0].String()+said[1].String(), secret)
	require.ErrorIs(t, accepting(playing(said[0].Bytes()), secret), ErrSecret, "a recorded dialer")
	require.ErrorIs(t, dialing(playing(said[1].Bytes()), secret), ErrSecret, "a recorded acceptor")
	var echo bytes.Buffer
	require.ErrorIs(t, dialing(tape{in: &echo, out: &echo}, secret), ErrSecret, "its own words")

	said, errs = shake(rand.Text(), secret)
	require.Equal(t, [2]error{ErrSecret, ErrSecret}, errs)
	require.Equal(t, make([]byte, 32), said[1].Bytes()[greetingBytes:], "a stranger gets no proof")
}

func TestHandshakesThatCannotWorkSayWhy(t *testing.T) {
	newer := newGreeting()
	newer[len(remoting.PeerPreface)]++
	for _, side := range []func(net.Conn, string) error{dialing, accepting} {
		require.ErrorIs(t, side(playing(newGreeting()), ""), ErrNoSecret)
		require.ErrorIs(t, side(playing(make([]byte, 100)), "secret"), ErrNoNode)
		require.ErrorContains(t, side(playing(newer), "secret"), "version 2 of the cluster protocol")
	}
}

func FuzzHandshake(f *testing.F) {
	f.Add(append(newGreeting(), make([]byte, 32)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		require.Error(t, accepting(playing(b), "secret"))
		require.Error(t, dialing(playing(b), "secret"))
	})
}
