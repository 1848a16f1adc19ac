package wire

import (
	"encoding/hex"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func unhex(s string) []byte { return must(hex.DecodeString(strings.ReplaceAll(s, " ", ""))) }

func table(fields ...Field) Value { return TableValue(must(NewTable(fields...))) }
func array(values ...Value) Value { return ArrayValue(must(NewArray(values...))) }

// present returns the result of an accessor that must succeed.
func present[T any](v T, ok bool) T {
	if !ok {
		panic("the value has another kind")
	}
	return v
}

// requireReply checks that err can be sent to a peer.
func requireReply(t *testing.T, err error) *Error {
	t.Helper()
	var e *Error
	require.ErrorAs(t, err, &e)
	require.LessOrEqual(t, len(e.Text), MaxShortString)
	require.True(t, utf8.ValidString(e.Text))
	return e
}

func requireCode(t *testing.T, code Code, err error) *Error {
	t.Helper()
	e := requireReply(t, err)
	require.Equal(t, code, e.Code, e.Text)
	return e
}
