package bounded

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestAStreamIsReadWholeOrRefused(t *testing.T) {
	for _, size := range []int{1, 100, pieceBytes, 2*pieceBytes + 7} {
		content := bytes.Repeat([]byte("abcdefg"), size/7+1)[:size]
		got, err := ReadAll(iotest.DataErrReader(bytes.NewReader(content)), int64(size))
		require.NoError(t, err)
		require.True(t, bytes.Equal(content, got), "%d bytes", size)
		_, err = ReadAll(bytes.NewReader(content), int64(size-1))
		require.Equal(t, &Error{int64(size - 1), "bytes"}, err)
		_, err = ReadAll(io.MultiReader(bytes.NewReader(content), iotest.ErrReader(io.ErrUnexpectedEOF)), int64(size))
		require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	}
	got, err := io.ReadAll(Reader(strings.NewReader("abcdef"), 4))
	require.EqualError(t, err, "it has more than 4 bytes, which is the limit")
	require.Equal(t, "abcd", string(got))
}

func TestALargeFileIsNotRead(t *testing.T) {
	name := filepath.Join(t.TempDir(), "large")
	require.NoError(t, os.WriteFile(name, []byte("abcdef"), 0o600))
	_, err := ReadFile(name, 5)
	require.Equal(t, &Error{5, "bytes"}, err)
	f, err := os.Open(name)
	require.NoError(t, err)
	defer f.Close()
	_, err = ReadAll(f, 5)
	require.Error(t, err)
	content, err := ReadAll(f, 6)
	require.NoError(t, err)
	require.Equal(t, "abcdef", string(content))
}

func TestValuesAreCounted(t *testing.T) {
	require.Equal(t, JSONCounts{Values: 7, Containers: 4, Items: 3}, CountJSON([]byte(`{"a":[{"b":1,"c":"\",{:["},{"d":2},null]}`)))
	var list []struct{}
	require.NoError(t, UnmarshalJSON([]byte(`[null,null]`), &list, 2))
	require.EqualError(t, UnmarshalJSON([]byte(`[null,null,null]`), &list, 2), "it has more than 2 items in lists, which is the limit")
	require.Len(t, list, 2)
	for text, want := range map[string]int64{
		"a-b: c\n\n\nd:\n  - e\n": 5, "{\n  \"a\": 1,\n  \"b\": 2\n}": 5, "[{},{}]": 4, "- - - ": 3, "? ? ": 2,
	} {
		require.Equal(t, want, CountYAML(text), text)
	}
}

func FuzzCountJSON(f *testing.F) {
	f.Add([]byte(`{"a":[{},"\\",[1,{"b":[]}]]}`))
	var items func(v any) int64
	items = func(v any) (n int64) {
		switch v := v.(type) {
		case []any:
			for _, item := range v {
				n += 1 + items(item)
			}
		case map[string]any:
			for _, member := range v {
				n += items(member)
			}
		}
		return n
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var v any
		err := UnmarshalJSON(text, &v, 8)
		if _, refused := errors.AsType[*Error](err); !refused && json.Valid(text) {
			require.LessOrEqual(t, items(v), int64(8))
		}
	})
}
