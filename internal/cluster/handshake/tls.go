package handshake

import (
	"bytes"
	"errors"
	"net"

	"github.com/metaqio/metaq/internal/transport/peertls"
)

// TLSMode says when streams are encrypted.
type TLSMode string

// The modes. The zero value is permissive: streams are encrypted unless both sides are on loopback, or the other side cannot.
const (
	TLSDisabled  TLSMode = "disabled"
	TLSEnforcing TLSMode = "enforcing"
)

// A side that can use TLS begins its nonce with tlsFlag and a byte that says whether it asks for TLS. Older releases take both for random
// bytes. The proofs cover the greetings, so an attacker in between cannot remove the flag.
const tlsFlag = "MetaQTLS"

const tlsFlagOffset = greetingBytes - nonceBytes

// ErrPlainText says that only one side would encrypt.
var ErrPlainText = errors.New("cluster-tls-mode is enforcing on one side, and the other has no TLS: upgrade metaq there, or remove its cluster-tls-mode=disabled")

// Credentials contains the cluster secret and the TLS configuration of one side of a handshake.
type Credentials struct {
	secret   string
	mode     TLSMode
	identity *peertls.Identity
}

// NewCredentials returns the credentials for a cluster secret, which may be empty.
func NewCredentials(secret string, mode TLSMode) *Credentials {
	return &Credentials{secret, mode, peertls.NewIdentity(secret)}
}

// greeting makes the greeting for a connection.
func (cr *Credentials) greeting(c net.Conn) []byte {
	g := newGreeting()
	if cr.secret != "" && cr.mode != TLSDisabled {
		asks := byte(0)
		if cr.mode == TLSEnforcing || !isLoopback(c) {
			asks = 1
		}
		copy(g[tlsFlagOffset:], append([]byte(tlsFlag), asks))
	}
	return g
}

func readTLSFlag(greeting []byte) (can, asks bool) {
	rest, can := bytes.CutPrefix(greeting[tlsFlagOffset:], []byte(tlsFlag))
	return can, can && rest[0] != 0
}

// secure starts TLS on c if both greetings allow it and one asks for it. The error is ErrPlainText if the mode needs TLS, and c is still usable then.
func (cr *Credentials) secure(c net.Conn, ours, theirs []byte, handshake func(net.Conn) (*peertls.Conn, error)) (net.Conn, error) {
	weCan, weAsk := readTLSFlag(ours)
	theyCan, theyAsk := readTLSFlag(theirs)
	switch {
	case weCan && theyCan && (weAsk || theyAsk):
		encrypted, err := handshake(c)
		if err != nil {
			return nil, err
		}
		return encrypted, nil
	case cr.mode == TLSEnforcing:
		return nil, ErrPlainText
	}
	return c, nil
}
