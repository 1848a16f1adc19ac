package fuzzinput

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// separator stands between the inputs of a series, which together are an input of the same target.
const separator = "\n-- next input --\n"

// Series plays many inputs of the fuzzer on one server, because a start costs as much as hundreds of requests. A failure may then depend on
// earlier inputs, so the series is recorded in the temporary folder, as a file for testdata/fuzz. scripts/fuzz plays the last one again.
// Without -fuzz, each seed and each file has a server of its own.
type Series struct {
	Inputs   int // for one server
	MaxBytes int // that are played of an input of the fuzzer; 0: all
	// Start starts a server; t lasts as long as the series. check runs after the last input.
	Start func(t testing.TB) (play func(input []byte), check func())
}

// Fuzz is used instead of [testing.F.Fuzz], and runs the inputs as a series.
func (s Series) Fuzz(f *testing.F) {
	if flag.Lookup("test.fuzzworker").Value.String() != "true" {
		f.Fuzz(s.replay)
		return
	}
	w := &worker{Series: s}
	f.Cleanup(w.stop)
	f.Fuzz(w.fuzz)
}

// FuzzRandom is [Series.Fuzz] with random seeds, which are the same in each run. A test plays a few long ones. The fuzzer gets many of MaxBytes,
// so that each mutation changes a request.
func (s Series) FuzzRandom(f *testing.F) {
	count, size := 4, 8<<10
	if flag.Lookup("test.fuzz").Value.String() != "" {
		count, size = 64, s.MaxBytes
	}
	random := rand.NewChaCha8([32]byte{})
	for range count {
		input := make([]byte, size)
		_, _ = random.Read(input) // never fails
		f.Add(input)
	}
	s.Fuzz(f)
}

func (s Series) replay(t *testing.T, inputs []byte) {
	play, check := s.Start(t)
	for input := range bytes.SplitSeq(inputs, []byte(separator)) {
		play(input)
	}
	check()
}

// worker has the series that a process of the fuzzer is playing.
type worker struct {
	Series
	test   *seriesTest // nil between two series
	record *record
	play   func([]byte)
	check  func()
}

func (w *worker) fuzz(t *testing.T, input []byte) {
	input, _, _ = bytes.Cut(input, []byte(separator))
	if w.MaxBytes > 0 {
		input = input[:min(len(input), w.MaxBytes)]
	}
	if w.test == nil {
		w.record, w.test = newRecord(t), newSeriesTest()
	}
	w.test.TB = t
	w.record.add(t, input)
	defer w.endInput(t)
	if w.record.inputs == 1 {
		w.play, w.check = w.Start(w.test)
	}
	w.play(input)
	if w.record.inputs == w.Inputs {
		w.check()
	}
}

// endInput ends a series that is complete or has failed.
func (w *worker) endInput(t *testing.T) {
	test, path := w.test, w.record.file.Name()
	if w.record.inputs < w.Inputs && !test.Failed() {
		return
	}
	w.stop()
	for _, text := range test.reported() {
		t.Error(text)
	}
	if t.Failed() {
		t.Logf("to play all %d inputs of this server again, move %s to testdata/fuzz/%s", w.record.inputs, path, t.Name())
		return
	}
	require.NoError(t, os.Remove(path))
}

func (w *worker) stop() {
	if w.test != nil {
		w.test.end()
		w.record.file.Close()
		w.test = nil
	}
}

// record is a file of Go's corpus. It is complete before each input is played, since a panic may end the process.
type record struct {
	file   *os.File
	end    int64 // of the last input
	inputs int
}

func newRecord(t *testing.T) *record {
	file, err := os.CreateTemp("", "series-")
	require.NoError(t, err)
	return &record{file: file}
}

func (r *record) add(t *testing.T, input []byte) {
	text := "go test fuzz v1\n[]byte(" + strconv.Quote(string(input))
	if r.inputs > 0 {
		text = strconv.Quote(separator + string(input))[1:]
	}
	_, err := r.file.WriteAt([]byte(text+")\n"), r.end)
	require.NoError(t, err)
	r.end += int64(len(text) - len(`"`))
	r.inputs++
}

// seriesTest is a test that outlasts those of single inputs. The goroutines of a server may call Errorf at any time.
type seriesTest struct {
	testing.TB // of the current input
	ctx        context.Context
	cancel     context.CancelFunc

	mu       sync.Mutex // guards the following
	errors   []string
	cleanups []func()
}

func newSeriesTest() *seriesTest {
	ctx, cancel := context.WithCancel(context.Background())
	return &seriesTest{ctx: ctx, cancel: cancel}
}

func (t *seriesTest) Context() context.Context { return t.ctx }
func (t *seriesTest) Failed() bool             { return len(t.reported()) > 0 || t.TB.Failed() }

func (t *seriesTest) Errorf(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.errors = append(t.errors, fmt.Sprintf(format, args...))
}

func (t *seriesTest) reported() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.errors
}

func (t *seriesTest) Cleanup(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cleanups = append(t.cleanups, f)
}

func (t *seriesTest) TempDir() string {
	folder, err := os.MkdirTemp("", "fuzz-")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(folder) }) // the last series ends when no test can fail any more
	return folder
}

func (t *seriesTest) end() {
	t.cancel()
	t.mu.Lock()
	cleanups := t.cleanups
	t.mu.Unlock()
	for _, f := range slices.Backward(cleanups) {
		f()
	}
}
