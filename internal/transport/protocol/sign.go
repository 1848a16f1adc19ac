package protocol

import (
	"crypto/sha1" //nolint:gosec // what the protocol asks for
	"crypto/subtle"
	"encoding"
	"encoding/base64"
	"encoding/binary"
	"hash"
	"sync"
)

// The fields that carry credentials.
const (
	FieldAccessKey     = "AccessKey"
	FieldSignature     = "Signature"
	FieldSecurityToken = "SecurityToken"
)

// EnforceKey is a security token by which a signed request asks to have the rights of its key alone, even where no authentication is required.
const EnforceKey = "metaq-enforce-key"

// Credentials sign requests for servers with access control. Without an access key they add only the token, if there is one.
type Credentials struct{ AccessKey, SecretKey, SecurityToken string }

var signers = sync.Pool{New: func() any { return new(Signer) }}

// Sign adds the credentials to cmd, which must not change afterwards. To sign many requests, keep a [Signer] and a [SigningKey] instead.
func (c *Credentials) Sign(cmd *Command) {
	if c.SecurityToken != "" {
		cmd.Ext.Set(FieldSecurityToken, c.SecurityToken)
	}
	if c.AccessKey != "" {
		s, key := signers.Get().(*Signer), NewSigningKey(c.SecretKey)
		s.Sign(c.AccessKey, &key, cmd)
		signers.Put(s)
	}
}

// SigningKey is the inner and the outer state of HMAC-SHA1 after the block with the secret (RFC 2104, section 4). It can sign, but does not reveal the
// secret. Part of the on-disk format.
type SigningKey [2 * sha1.Size]byte

// sha1StateMagic begins the state that crypto/sha1 marshals. The chaining value, a block and the number of bytes so far follow.
const sha1StateMagic = "sha\x01"

// NewSigningKey derives the key of a secret.
func NewSigningKey(secret string) (key SigningKey) {
	if len(secret) > sha1.BlockSize {
		sum := sha1.Sum([]byte(secret)) //nolint:gosec // see the import
		secret = string(sum[:])
	}
	for half, pad := range [2]byte{0x36, 0x5c} {
		var block [sha1.BlockSize]byte
		copy(block[:], secret)
		for i := range block {
			block[i] ^= pad
		}
		h := sha1.New() //nolint:gosec // see the import
		h.Write(block[:])
		state, _ := h.(encoding.BinaryMarshaler).MarshalBinary() // never fails
		copy(key[half*sha1.Size:][:sha1.Size], state[len(sha1StateMagic):])
	}
	return key
}

// Signature is an HMAC-SHA1 in base64.
type Signature [28]byte

const (
	// maxSignedFields bounds the sorting that a request of an unknown sender can cause. Clients send fewer than 30.
	maxSignedFields = 128
	// maxJoinedBody is the size up to which a body is copied behind the fields: SHA-1 has its fast path only for long inputs.
	maxJoinedBody = 4 << 10
	// lastVersionWithoutUniqueQuery is 4.9.3, which adds that field after signing.
	lastVersionWithoutUniqueQuery = 399
)

// A Signer computes signatures without allocating. The zero value is ready; it belongs to one goroutine at a time.
type Signer struct {
	hash    hash.Hash
	restore encoding.BinaryUnmarshaler
	state   [len(sha1StateMagic) + sha1.Size + sha1.BlockSize + 8]byte
	sum     [sha1.Size]byte
	order   []int
	content []byte
}

// Sign sets the access key and the signature of a command.
func (s *Signer) Sign(accessKey string, key *SigningKey, cmd *Command) {
	cmd.Ext.Set(FieldAccessKey, accessKey)
	signature := s.Sum(key, &cmd.Ext, cmd.Body)
	cmd.Ext.SetBytes(FieldSignature, signature[:])
}

// Sum signs the values of all fields but the signature, sorted by their keys, and the body.
func (s *Signer) Sum(key *SigningKey, e *Ext, body []byte) Signature {
	return s.sumWithout(FieldSignature, key, e, body)
}

// Verify reports whether a command was signed with a key.
func (s *Signer) Verify(key *SigningKey, cmd *Command) bool {
	given, _ := cmd.Ext.Get(FieldSignature)
	if len(given) != len(Signature{}) || cmd.Ext.Len() > maxSignedFields {
		return false
	}
	matches := func(unsigned string) bool {
		want := s.sumWithout(unsigned, key, &cmd.Ext, cmd.Body)
		return subtle.ConstantTimeCompare(given, want[:]) == 1
	}
	return matches(FieldSignature) || cmd.Code == ReqQueryMessage && cmd.Version <= lastVersionWithoutUniqueQuery && matches("_UNIQUE_KEY_QUERY")
}

func (s *Signer) sumWithout(unsigned string, key *SigningKey, e *Ext, body []byte) (signature Signature) {
	if !e.isSortedBy(s.order) { // the requests of a client have their fields in one order
		s.order = e.order(s.order[:0])
	}
	s.content = s.content[:0]
	for _, i := range s.order {
		if f := &e.fields[i]; string(f.Key) != FieldSignature && string(f.Key) != unsigned {
			s.content = e.AppendUnescaped(s.content, f)
		}
	}
	if len(body) <= maxJoinedBody {
		s.content, body = append(s.content, body...), nil
	}
	base64.StdEncoding.Encode(signature[:], s.hmac(key, s.content, body))
	if cap(s.content) > maxArena {
		s.content = nil
	}
	return signature
}

// hmac signs two texts as one. The result is valid until the next call.
func (s *Signer) hmac(key *SigningKey, first, second []byte) []byte {
	s.resume(key[:sha1.Size])
	s.hash.Write(first)
	s.hash.Write(second)
	s.hash.Sum(s.sum[:0])
	s.resume(key[sha1.Size:])
	s.hash.Write(s.sum[:])
	return s.hash.Sum(s.sum[:0])
}

// Signed reports whether a signature is the HMAC-SHA1 of a text under the key.
func (key *SigningKey) Signed(text, signature []byte) bool {
	s := signers.Get().(*Signer)
	defer signers.Put(s)
	return subtle.ConstantTimeCompare(signature, s.hmac(key, text, nil)) == 1
}

// isSortedBy reports whether order names each field once, with rising keys.
func (e *Ext) isSortedBy(order []int) bool {
	if len(order) != len(e.fields) {
		return false
	}
	var last []byte
	for at, i := range order {
		if i >= len(e.fields) {
			return false
		}
		key := e.fields[i].Key
		if at > 0 && (len(last) == 0 || len(key) == 0 || last[0] >= key[0]) && string(last) >= string(key) { // most keys differ in their first byte
			return false
		}
		last = key
	}
	return true
}

// resume puts the hash into the state after one block.
func (s *Signer) resume(chainingValue []byte) {
	if s.hash == nil {
		s.hash = sha1.New() //nolint:gosec // see the import
		s.restore = s.hash.(encoding.BinaryUnmarshaler)
		copy(s.state[:], sha1StateMagic)
		binary.BigEndian.PutUint64(s.state[len(s.state)-8:], sha1.BlockSize)
	}
	copy(s.state[len(sha1StateMagic):], chainingValue)
	if err := s.restore.UnmarshalBinary(s.state[:]); err != nil {
		panic(err) // package hash promises to read its earlier states
	}
}
