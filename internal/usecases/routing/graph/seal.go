package graph

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"net/url"

	"github.com/metaqio/metaq/internal/broker/state/records"
)

// Consumers of other protocols get all stored properties, so the routing keys that nobody may see are stored encrypted.

// seals has the cluster's key for that. Part of the on-disk format.
const (
	seals   = records.Table[[]byte]("seals")
	sealRow = "routing-keys"
)

// SealFormat is the data format of sealed routing keys.
const SealFormat = 20

// MakeSeal gives the cluster its key, unless it has one. Only the leader of the control shard can.
func (r *Replica) MakeSeal(ctx context.Context) error {
	if err := r.control.RequireFormat(ctx, SealFormat); err != nil {
		return err
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it never fails
	if err := r.control.Records.WriteSynced(ctx, seals.Put(sealRow, key).If(0)); !errors.Is(err, records.ErrConflict) {
		return err
	}
	return nil
}

// seal returns the cipher, or nil before MakeSeal.
func (r *Replica) seal() cipher.AEAD {
	row, _ := seals.Get(r.control.Records, sealRow)
	block, err := aes.NewCipher(row.Value)
	if err != nil {
		return nil
	}
	aead, _ := cipher.NewGCMWithRandomNonce(block) // the block is of AES
	return aead
}

// Seal encrypts routing keys. It returns "" before [Replica.MakeSeal].
func (r *Replica) Seal(keys []string) string {
	aead := r.seal()
	if aead == nil {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(aead.Seal(nil, nil, []byte(url.Values{"k": keys}.Encode()), nil))
}

// Unseal reverses [Replica.Seal]. Any other text has no keys.
func (r *Replica) Unseal(sealed string) []string {
	if sealed == "" {
		return nil
	}
	aead := r.seal()
	raw, err := base64.RawURLEncoding.DecodeString(sealed)
	if aead == nil || err != nil {
		return nil
	}
	text, _ := aead.Open(nil, nil, raw, nil)
	keys, _ := url.ParseQuery(string(text))
	return keys["k"]
}
