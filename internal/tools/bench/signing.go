package bench

import (
	"bytes"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// span is a part of a frame that differs between requests.
type span struct{ at, size int }

// A frameSigner signs copies of a template. A signature covers the values of all fields, sorted by key, and the body. The signer keeps those values
// joined and patches them like the frame, so a request is neither decoded nor sorted.
type frameSigner struct {
	signer      protocol.Signer
	key         protocol.SigningKey
	joined      protocol.Ext // one field with all values
	holes       []span
	joinedAt    []int // where each hole is in joined
	signatureAt int
	bodyAt      int
}

// signaturePlaceholder has the length of a signature. No name of a topic or group contains it.
var signaturePlaceholder = strings.Repeat("=", len(protocol.Signature{}))

// addCredentials gives a template the fields that its signer needs.
func addCredentials(cmd *protocol.Command, c *protocol.Credentials) {
	c.Sign(cmd)
	if c.AccessKey != "" {
		cmd.Ext.Set(protocol.FieldSignature, signaturePlaceholder)
	}
}

// newFrameSigner returns nil without an access key. frame was made with addCredentials, and each hole is within the value of a field.
func newFrameSigner(c *protocol.Credentials, frame []byte, holes ...span) *frameSigner {
	if c.AccessKey == "" {
		return nil
	}
	values, body := signedValues(frame)
	s := &frameSigner{
		key: protocol.NewSigningKey(c.SecretKey), holes: holes, bodyAt: len(frame) - body,
		signatureAt: indexAfter(frame, signaturePlaceholder) - len(signaturePlaceholder),
	}
	s.joined.SetBytes("values", values)
	for _, h := range holes { // a changed first byte shows where the hole is
		probe := slices.Clone(frame)
		probe[h.at] = '#'
		changed, _ := signedValues(probe)
		at := 0
		for changed[at] == values[at] {
			at++
		}
		s.joinedAt = append(s.joinedAt, at)
	}
	return s
}

// signedValues joins the values that a signature covers, and gives the size of the body.
func signedValues(frame []byte) (values []byte, body int) {
	var cmd protocol.Command
	if err := cmd.Decode(frame); err != nil {
		panic("bench: a template is no frame: " + err.Error())
	}
	var fields []*protocol.Field
	for i := range cmd.Ext.Len() {
		if f := cmd.Ext.At(i); string(f.Key) != protocol.FieldSignature {
			fields = append(fields, f)
		}
	}
	slices.SortFunc(fields, func(a, b *protocol.Field) int { return bytes.Compare(a.Key, b.Key) })
	for _, f := range fields {
		values = cmd.Ext.AppendUnescaped(values, f)
	}
	return values, len(cmd.Body)
}

// sign fills in the signature of a frame whose other holes are filled. A nil signer does nothing.
func (s *frameSigner) sign(frame []byte) {
	if s == nil {
		return
	}
	values := s.joined.At(0).Value
	for i, h := range s.holes {
		copy(values[s.joinedAt[i]:], frame[h.at:h.at+h.size])
	}
	signature := s.signer.Sum(&s.key, &s.joined, frame[s.bodyAt:])
	copy(frame[s.signatureAt:], signature[:])
}
