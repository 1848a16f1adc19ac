package popping

import (
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

func sampleReceipt() Receipt {
	return Receipt{
		Group: []byte("G"), Topic: []byte("orders"), Broker: []byte("broker-a"), Kind: PopRetryV2, Queue: 3,
		Time: 1700000000000, Invisible: 30000, Base: 5, Bits: 1, Flags: 1 << 15,
	}
}

func TestReceiptHoldsOnlyUnalteredAndForItsGroupAndTopic(t *testing.T) {
	r := sampleReceipt()
	text := r.Text()
	got, err := ParseReceipt("G", "orders", text)
	require.NoError(t, err)
	require.Equal(t, r, got)

	for _, names := range [][2]string{{"H", "orders"}, {"G", "order"}, {"Go", "rders"}} {
		_, err := ParseReceipt(names[0], names[1], text)
		require.ErrorContains(t, err, "another group's or topic's")
		require.Equal(t, refusal.BadReceipt, refusal.Of(err).Reason)
	}
	for i := range text {
		altered := []byte(text)
		altered[i] ^= 1
		_, err := ParseReceipt("G", "orders", string(altered))
		require.Error(t, err, "character %d", i)
	}
	for _, text := range []string{"", "nonsense", text + " "} {
		_, err := ParseReceipt("G", "orders", text)
		require.ErrorIs(t, err, ErrNoReceipt)
	}
}

func TestReceiptsPassBetweenReleases(t *testing.T) {
	const olderForm = "%s %d %d %d %d %d %d %t"
	r := sampleReceipt()
	r.Flags = 0
	raw := fmt.Appendf(nil, olderForm, r.Broker, r.Kind, r.Queue, r.Time, r.Invisible, r.Base, r.Bits, r.Order)
	got, err := ParseReceipt("G", "orders", base64.RawURLEncoding.EncodeToString(raw))
	require.NoError(t, err)
	require.Equal(t, r, got)

	raw, err = base64.RawURLEncoding.DecodeString(r.Text())
	require.NoError(t, err)
	got = Receipt{Group: r.Group, Topic: r.Topic}
	_, err = fmt.Sscanf(string(raw), olderForm, &got.Broker, &got.Kind, &got.Queue, &got.Time, &got.Invisible, &got.Base, &got.Bits, &got.Order)
	require.NoError(t, err)
	require.Equal(t, r, got)
}

func FuzzReceipts(f *testing.F) {
	r := sampleReceipt()
	f.Add(r.Text(), false)
	f.Add("broker-a 0 1 1700000000000 30000 5 1 false", true)
	f.Fuzz(func(t *testing.T, text string, encode bool) {
		if encode {
			text = base64.RawURLEncoding.EncodeToString([]byte(text))
		}
		r, err := ParseReceipt("G", "orders", text)
		if err != nil {
			require.Equal(t, refusal.BadReceipt, refusal.Of(err).Reason)
			return
		}
		if text = r.Text(); len(text) <= maxReceiptText {
			again, err := ParseReceipt("G", "orders", text)
			require.NoError(t, err)
			require.Equal(t, r, again)
		}
	})
}
