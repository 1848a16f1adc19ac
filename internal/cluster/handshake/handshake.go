package handshake

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Each side sends a greeting: the preface, the protocol version (u8) and a nonce. Then each side proves that it has the secret, with an
// HMAC of its role and both greetings. The dialer goes first, so an attacker who merely reaches the port gets nothing to test guesses
// against. TLS follows the proofs if the greetings agree on it: see tlsFlag.
const (
	protocolVersion = 1
	nonceBytes      = 32
	greetingBytes   = len(remoting.PeerPreface) + 1 + nonceBytes
)

// Why a handshake fails.
var (
	ErrSecret   = errors.New("the cluster secrets differ: give every node and command the same one, with --cluster-secret-file or METAQ_CLUSTER_SECRET")
	ErrNoSecret = errors.New("other machines are reached only with a cluster secret: make one with `metaq cluster secret`")
	ErrNoNode   = errors.New("it does not answer as a node of a cluster: start it with --join, or raise its max-connections")
)

func newGreeting() []byte {
	b := make([]byte, greetingBytes)
	rand.Read(b) // never fails
	b[copy(b, remoting.PeerPreface)] = protocolVersion
	return b
}

func readGreeting(r io.Reader) ([]byte, error) {
	b := make([]byte, greetingBytes)
	if _, err := io.ReadFull(r, b); err != nil {
		if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
			return nil, err
		}
		return nil, ErrNoNode
	}
	if !bytes.HasPrefix(b, []byte(remoting.PeerPreface)) {
		return nil, ErrNoNode
	}
	return b, nil
}

func checkVersion(greeting []byte) error {
	if v := greeting[len(remoting.PeerPreface)]; v != protocolVersion {
		return fmt.Errorf("it speaks version %d of the cluster protocol, this program %d: run the same release of metaq everywhere", v, protocolVersion)
	}
	return nil
}

func proof(secret, role string, dialer, acceptor []byte) []byte {
	h := hmac.New(sha256.New, []byte(secret))
	h.Write([]byte(role))
	h.Write(dialer)
	h.Write(acceptor)
	return h.Sum(nil)
}

func readProof(r io.Reader, want []byte) error {
	got := make([]byte, len(want))
	if _, err := io.ReadFull(r, got); err != nil {
		return err
	}
	if !hmac.Equal(got, want) {
		return ErrSecret
	}
	return nil
}

func isLoopback(c net.Conn) bool {
	a, ok := c.RemoteAddr().(*net.TCPAddr)
	return ok && a.IP.IsLoopback()
}

// checkReach refuses a connection without a secret, unless the connection is over loopback.
func checkReach(c net.Conn, secret string) error {
	if secret == "" && !isLoopback(c) {
		return ErrNoSecret
	}
	return nil
}

// Greet is the dialer's part of the handshake. It returns the connection to go on with, which may be encrypted.
func Greet(c net.Conn, cr *Credentials) (net.Conn, error) {
	if err := checkReach(c, cr.secret); err != nil {
		return nil, err
	}
	ours := cr.greeting(c)
	if _, err := c.Write(ours); err != nil {
		return nil, err
	}
	theirs, err := readGreeting(c)
	if err != nil {
		return nil, err
	}
	if err := checkVersion(theirs); err != nil {
		return nil, err
	}
	if _, err := c.Write(proof(cr.secret, "dialer", ours, theirs)); err != nil {
		return nil, err
	}
	if err := readProof(c, proof(cr.secret, "acceptor", ours, theirs)); err != nil {
		return nil, err
	}
	return cr.secure(c, ours, theirs, cr.identity.Client)
}

// Welcome is the acceptor's part of the handshake.
func Welcome(c net.Conn, cr *Credentials) (net.Conn, error) {
	if err := checkReach(c, cr.secret); err != nil {
		return nil, err
	}
	theirs, err := readGreeting(c)
	if err != nil {
		return nil, err
	}
	ours := cr.greeting(c)
	if _, err := c.Write(ours); err != nil {
		return nil, err
	}
	if err := checkVersion(theirs); err != nil {
		return nil, err
	}
	if err := readProof(c, proof(cr.secret, "dialer", theirs, ours)); err != nil {
		_, _ = c.Write(make([]byte, sha256.Size)) // so the dialer can tell a wrong secret from a broken connection
		return nil, err
	}
	if _, err := c.Write(proof(cr.secret, "acceptor", theirs, ours)); err != nil {
		return nil, err
	}
	return cr.secure(c, ours, theirs, cr.identity.Server)
}

// NewSecret creates a cluster secret.
func NewSecret() string { return rand.Text() + rand.Text() }
