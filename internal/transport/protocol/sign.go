package protocol

import (
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // what the protocol asks for
	"encoding/base64"
	"slices"
)

// Credentials sign requests for servers with access control. Without an access key they do nothing.
type Credentials struct{ AccessKey, SecretKey string }

// Sign adds who we are to cmd, and the proof: a code over the values of all fields, sorted by their keys, and the body. It comes last.
func (c *Credentials) Sign(cmd *Command) {
	if c.AccessKey == "" {
		return
	}
	e := &cmd.Ext
	e.Set("AccessKey", c.AccessKey)
	e.Delete("Signature")
	fields := make([]*Field, e.Len())
	for i := range fields {
		fields[i] = e.At(i)
	}
	slices.SortFunc(fields, func(a, b *Field) int { return slices.Compare(a.Key, b.Key) })
	code := hmac.New(sha1.New, []byte(c.SecretKey))
	for _, f := range fields {
		code.Write(e.Value(f))
	}
	code.Write(cmd.Body)
	e.Set("Signature", base64.StdEncoding.EncodeToString(code.Sum(nil)))
}
