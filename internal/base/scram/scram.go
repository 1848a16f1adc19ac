package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"hash"
	"strings"
)

// Iterations is the PBKDF2 iteration count. It is the smallest that clients accept.
const Iterations = 4096

// Mechanisms has the hash of each mechanism, by its name in SASL.
var Mechanisms = map[string]func() hash.Hash{"SCRAM-SHA-256": sha256.New, "SCRAM-SHA-512": sha512.New}

// Salt returns the salt of a user.
func Salt(user string) []byte {
	sum := sha256.Sum256([]byte("metaq scram " + strings.ToLower(user)))
	return sum[:16]
}

// Verifiers has the StoredKey and then the ServerKey of a secret, by mechanism. Part of the on-disk format.
type Verifiers map[string][]byte

// NewVerifiers derives the verifiers of all mechanisms from a user's secret.
func NewVerifiers(user, secret string) (Verifiers, error) {
	v := Verifiers{}
	for name, h := range Mechanisms {
		salted, err := pbkdf2.Key(h, secret, Salt(user), Iterations, h().Size())
		if err != nil {
			return nil, err
		}
		v[name] = append(digest(h, sign(h, salted, "Client Key")), sign(h, salted, "Server Key")...)
	}
	return v, nil
}

// Verify checks a client's proof for the AuthMessage, and returns the server's signature.
func (v Verifiers) Verify(mechanism, authMessage string, proof []byte) (signature []byte, ok bool) {
	h, keys := Mechanisms[mechanism], v[mechanism]
	if h == nil || len(proof) != h().Size() || len(keys) != 2*len(proof) {
		return nil, false
	}
	stored, server := keys[:len(proof)], keys[len(proof):]
	client := sign(h, stored, authMessage)
	subtle.XORBytes(client, client, proof)
	if !hmac.Equal(digest(h, client), stored) {
		return nil, false
	}
	return sign(h, server, authMessage), true
}

func sign(h func() hash.Hash, key []byte, text string) []byte {
	mac := hmac.New(h, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

func digest(h func() hash.Hash, b []byte) []byte {
	d := h()
	d.Write(b)
	return d.Sum(nil)
}
