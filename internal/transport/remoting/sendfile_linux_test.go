//go:build !portable

package remoting

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// lender answers each request with "<", a range of its file, "|", the range again, and the request's body.
type lender struct {
	file    *os.File
	content []byte
	open    atomic.Int64 // ranges
	cold    atomic.Bool
	damaged atomic.Bool
	loading chan chan struct{} // a load ends when the channel that it sends is closed
}

type lentRange struct {
	*lender
	offset, size int64
}

func (r lentRange) Range() (int, int64, int64) { return int(r.file.Fd()), r.offset, r.size }
func (r lentRange) Resident() bool             { return !r.cold.Load() }
func (r lentRange) Close()                     { r.open.Add(-1) }

func (r lentRange) Load() error {
	done := make(chan struct{})
	r.loading <- done
	<-done
	if r.damaged.Load() {
		return errors.New("damaged")
	}
	return nil
}

const lentBytes = 700 << 10

func startLender(t *testing.T, o Options) (*lender, *testServer) {
	l := &lender{content: make([]byte, 1<<20), loading: make(chan chan struct{})}
	rand.NewChaCha8([32]byte{}).Read(l.content)
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, l.content, 0o600))
	var err error
	l.file, err = os.Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { l.file.Close() })
	return l, start(t, driverCases[0], o, func(shared *testShared) {
		shared.serve = func(s *Session, c *protocol.Command) {
			at, answer := len(s.Out), c.Reply(0, "")
			if c.Code != codeEcho || !s.SendsFiles() {
				s.Out = answer.Append(s.Out)
				return
			}
			answer.Body = append([]byte("<|"), c.Body...)
			out, r := answer.Append(s.Out), lentRange{l, int64(c.Opaque) << 10, lentBytes}
			protocol.EndHead(out, at, 2*lentBytes)
			l.open.Add(2)
			s.PutWithFiles(out, []FileRangeAt{{r, len(out) - len(c.Body) - 1}, {r, len(out) - len(c.Body)}})
		}
	})
}

func (l *lender) requireAnswer(t *testing.T, r *frameReader, opaque int32, body []byte) {
	answer, err := r.next()
	require.NoError(t, err)
	part := l.content[opaque<<10:][:lentBytes]
	require.True(t, bytes.Equal(slices.Concat([]byte("<"), part, []byte("|"), part, body), answer.Body), "answer %d", opaque)
}

func TestRangesOfFilesArriveBetweenTheBytesOfTheirAnswers(t *testing.T) {
	l, ts := startLender(t, Options{})
	conn := ts.dial()
	bodyOf := func(i int32) []byte { return bytes.Repeat([]byte{byte(i)}, int(i%3)*100) }
	var requests []byte
	for i := range int32(40) { // more than the socket and the session take
		requests = slices.Concat(requests, request(codeEcho, i, bodyOf(i)), request(codeNever, 100+i, nil))
	}
	_, err := conn.Write(requests)
	require.NoError(t, err)
	r := &frameReader{conn: conn}
	for i := range int32(40) {
		l.requireAnswer(t, r, i, bodyOf(i))
		plain, err := r.next()
		require.NoError(t, err)
		require.Equal(t, 100+i, plain.Opaque)
	}
	eventually(t, func() bool { return l.open.Load() == 0 && ts.srv.Stats().FramesOut == 80 }, "all ranges are closed, and all frames counted")
}

func TestARangeThatHasLeftThePageCacheHoldsUpOnlyItsSession(t *testing.T) {
	l, ts := startLender(t, Options{})
	l.cold.Store(true)
	patient, leaving := ts.dial(), ts.dial()
	_, err := patient.Write(request(codeEcho, 1, nil))
	require.NoError(t, err)
	first := wait(t, l.loading)
	_, err = leaving.Write(request(codeEcho, 2, nil))
	require.NoError(t, err)
	second := wait(t, l.loading)
	exchange(t, ts.dial(), codeNever, nil)

	require.NoError(t, leaving.Close())
	eventually(t, func() bool { return l.open.Load() == 3 }, "the range that is being loaded stays open")
	l.cold.Store(false)
	close(first)
	close(second)
	l.requireAnswer(t, &frameReader{conn: patient}, 1, nil)
	eventually(t, func() bool { return l.open.Load() == 0 }, "all ranges are closed")
}

func TestARangeThatCannotBeLoadedIsNotSent(t *testing.T) {
	l, ts := startLender(t, Options{})
	l.cold.Store(true)
	l.damaged.Store(true)
	conn := ts.dial()
	_, err := conn.Write(request(codeEcho, 1, nil))
	require.NoError(t, err)
	close(wait(t, l.loading))
	got, _ := io.ReadAll(conn) // the connection may be reset
	require.NotContains(t, string(got), string(l.content[1<<10:][:16]))
	eventually(t, func() bool { return l.open.Load() == 0 }, "all ranges are closed")
}

func TestAPeerThatTakesNothingKeepsNoFileOpen(t *testing.T) {
	l, ts := startLender(t, Options{MaxOut: 64 << 20, MaxOutTime: 50 * time.Millisecond})
	_, err := ts.dial().Write(bytes.Repeat(request(codeEcho, 1, nil), 20))
	require.NoError(t, err)
	eventually(t, func() bool { return ts.srv.Stats().Closed["slow-reader"] == 1 && l.open.Load() == 0 }, "the session is closed")
}

func TestAFileThatIsTooShortEndsItsSession(t *testing.T) {
	l, ts := startLender(t, Options{})
	conn := ts.dial()
	_, err := conn.Write(request(codeEcho, 1000, nil))
	require.NoError(t, err)
	_, err = (&frameReader{conn: conn}).next()
	require.Error(t, err)
	eventually(t, func() bool { return l.open.Load() == 0 }, "all ranges are closed")
}
