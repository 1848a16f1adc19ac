package cluster

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
)

// bufferConn reads what was written to it.
type bufferConn struct {
	net.Conn
	bytes.Buffer
}

func (c *bufferConn) Read(b []byte) (int, error)  { return c.Buffer.Read(b) }
func (c *bufferConn) Write(b []byte) (int, error) { return c.Buffer.Write(b) }
func (*bufferConn) SetDeadline(time.Time) error   { return nil }

func repairAnswerOf(t testing.TB, b []byte, failure error) *bufferConn {
	c := new(bufferConn)
	require.NoError(t, writeRepair(c, b, failure))
	return c
}

func TestOnlyAWholeAnswerOfAPeerCounts(t *testing.T) {
	sent := bytes.Repeat([]byte("log"), 1<<20)
	got, err := readRepair(repairAnswerOf(t, sent, nil), len(sent))
	require.NoError(t, err)
	require.Equal(t, sent, got)

	got, err = readRepair(repairAnswerOf(t, sent, errors.New("a page is unreadable")), len(sent))
	require.EqualError(t, err, "a page is unreadable")
	require.Equal(t, sent, got, "the other pages may help")

	_, err = readRepair(repairAnswerOf(t, nil, commitlog.ErrDropped), len(sent))
	require.ErrorIs(t, err, commitlog.ErrDropped)

	_, err = readRepair(repairAnswerOf(t, sent, nil), 10)
	require.ErrorContains(t, err, "in place of 10")

	c := repairAnswerOf(t, sent, nil)
	c.Bytes()[1000]++
	_, err = readRepair(c, len(sent))
	require.ErrorContains(t, err, "damaged")

	c = repairAnswerOf(t, sent, nil)
	c.Truncate(1000)
	_, err = readRepair(c, len(sent))
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

func FuzzRepairAnswer(f *testing.F) {
	f.Add(repairAnswerOf(f, []byte("log"), nil).Bytes())
	f.Fuzz(func(t *testing.T, answer []byte) {
		b, _ := readRepair(&bufferConn{Buffer: *bytes.NewBuffer(answer)}, 100)
		require.LessOrEqual(t, len(b), 100)
	})
}
