package outbox

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
)

func TestEncodeKeepsEverything(t *testing.T) {
	for _, m := range []client.Message{
		{Topic: "t", Body: []byte{}},
		{
			Topic: "t", Body: []byte("body\x00\xff"), Tag: "a", Keys: []string{"b", "c"}, OrderKey: "d", Properties: map[string]string{"e": "ö"},
			DeliverAt: time.UnixMilli(time.Now().UnixMilli() + 5000), Flag: -7,
		},
		{Topic: "t", Body: []byte("x"), DelayLevel: 3, ID: "own"},
		{Topic: "t", Body: []byte("x"), ID: "\xff"},
		{Topic: "t", Body: []byte("x"), OrderKey: "\xfe"},
		{Topic: "t", Body: []byte("x"), Keys: []string{"a", "\xb6\xa9"}},
		{Topic: "t", Body: []byte("x"), Properties: map[string]string{"\xff": "1", "\xfe": "\xfd"}},
	} {
		require.NoError(t, Prepare(&m))
		b, err := Encode(&m)
		require.NoError(t, err)
		got, err := Decode(b)
		require.NoError(t, err)
		require.Equal(t, m, got)
	}
}

func TestLanes(t *testing.T) {
	a, b := &client.Message{Topic: "t", OrderKey: "k", ID: "1"}, &client.Message{Topic: "t", OrderKey: "k", ID: "2"}
	require.Equal(t, Lane(a), Lane(b))
	b.Topic = "u"
	require.NotEqual(t, Lane(a), Lane(b))
	a.OrderKey, b.OrderKey = "", ""
	require.NotEqual(t, Lane(a), Lane(b))
}

func FuzzDecode(f *testing.F) {
	b, err := Encode(&client.Message{Topic: "t", ID: "i", Body: []byte("body"), Keys: []string{"k"}})
	require.NoError(f, err)
	f.Add(b)
	f.Add(b[:5])
	f.Add([]byte{formatVersion, 0xff, 0xff, 0xff, 0xff, 0x0f, '{', '}'})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := Decode(b)
		if err != nil {
			require.ErrorIs(t, err, ErrDamaged)
			return
		}
		again, err := Encode(&m)
		require.NoError(t, err)
		got, err := Decode(again)
		require.NoError(t, err)
		require.Equal(t, m.Body, got.Body)
	})
}
