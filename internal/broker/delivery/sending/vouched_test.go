package sending

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// FuzzWithoutUserID holds the removal against the parser of AMQP.
func FuzzWithoutUserID(f *testing.F) {
	p, err := wire.Properties{}.WithHeader("a", wire.StringValue("b"))
	require.NoError(f, err)
	for _, which := range []wire.Property{wire.UserID, wire.MessageID, wire.AppID, wire.ContentType} {
		p, err = p.With(which, wire.StringValue("root"))
		require.NoError(f, err)
		f.Add(p.Bytes())
		f.Add(p.Bytes()[:6])
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		kept, err := base64.StdEncoding.AppendDecode(nil, withoutUserID(base64.StdEncoding.AppendEncode(nil, raw)))
		require.NoError(t, err)
		after, malformed := wire.ParseProperties(kept)
		require.True(t, malformed != nil || !after.Has(wire.UserID))
		if before, err := wire.ParseProperties(raw); err == nil {
			require.NoError(t, malformed)
			require.Equal(t, before.Headers(), after.Headers())
			require.Equal(t, before.Get(wire.AppID), after.Get(wire.AppID))
		}
	})
}
