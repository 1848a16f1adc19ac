package jsonout

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStreamEqualsMarshalAndEncodesOnlyPieces(t *testing.T) {
	type item struct {
		inner
		Text   string
		Bytes  []byte
		ByName map[string]string
		Texts  []string
		Any    any
	}
	long := "x" + strings.Repeat("\x00<界😀\"\xff", 30_000)
	value := []*item{{Text: long, Bytes: []byte(long)}, {Text: "short", ByName: map[string]string{"b": long, "a": long[1:]}, Texts: []string{long[2:]}, Any: long}}
	want, err := Marshal(value)
	require.NoError(t, err)

	var got bytes.Buffer
	require.NoError(t, Stream(&got, value, func(v any) ([]byte, error) {
		data, err := json.Marshal(v)
		require.Less(t, len(data), 7*pieceBytes)
		return data, err
	}))
	require.True(t, bytes.Equal(want, got.Bytes()))
	require.Len(t, value[0].Text, len(long), "the original is unchanged")
}
