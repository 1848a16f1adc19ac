package messaging

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzReceipts(f *testing.F) {
	f.Add([]byte("broker-a 0 1 1700000000000 30000 5 1 false"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		text := base64.RawURLEncoding.EncodeToString(raw)
		if r, err := ParseReceipt("G", "T", text); err == nil {
			again, err := ParseReceipt("G", "T", FormatReceipt(&r))
			require.NoError(t, err)
			require.Equal(t, r, again)
		}
	})
}
