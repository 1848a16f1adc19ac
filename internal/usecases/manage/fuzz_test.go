package manage

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzCursors(f *testing.F) {
	f.Add([]byte(`{"broker-a":[1,2]}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		text := base64.RawURLEncoding.EncodeToString(raw)
		if at, err := ParseCursor(text); err == nil {
			again, err := ParseCursor(at.String())
			require.NoError(t, err)
			require.Equal(t, at, again)
		}
	})
}
