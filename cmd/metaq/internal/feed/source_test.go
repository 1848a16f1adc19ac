package feed

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// longLine is a line of so many bytes, without an end.
type longLine struct{ left int }

func (l *longLine) Read(p []byte) (int, error) {
	if l.left <= 0 {
		return 0, io.EOF
	}
	l.left -= len(p)
	return copy(p, bytes.Repeat([]byte("x"), len(p))), nil
}

func TestInputIsReadOnlyToALimit(t *testing.T) {
	out := make(chan batch, 2)
	Lines(io.MultiReader(strings.NewReader("one\n"), &longLine{129 << 20}), 1).readBatches(t.Context(), 1, out)
	require.Equal(t, "one", string((<-out).items[0].body))
	last := <-out
	require.ErrorContains(t, last.err, "the line has more than 134217728 bytes")
	require.Equal(t, 2, last.items[0].number)

	out = make(chan batch, 1)
	Body(make([]byte, 1<<20), 1000).readBatches(t.Context(), 1000, out)
	require.ErrorContains(t, (<-out).err, "the request has more than 67108864 bytes")
}
