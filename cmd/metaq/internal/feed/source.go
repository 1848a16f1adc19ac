package feed

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/textfile"
)

// MaxBody bounds the bytes of a body or a batch that are read. It is far above what any server takes, so that the server's refusal names its own limit.
const MaxBody = 64 << 20

// Source provides the message bodies to send.
type Source struct {
	unit  string // what has a number in errors: "line", "row" or "message"
	first int    // the first number, unless that is 1
	next  func() (item, error)

	size int64        // of the input in bytes; 0 if unknown
	read atomic.Int64 // bytes
}

// item is one message.
type item struct {
	body   []byte
	number int  // of its line, or of the message
	last   bool // no further message has the number

	message *admin.Outgoing // in place of that of Options; may be nil
	queue   int             // of message: its index in Options.Queues
}

// Body returns a Source that repeats one body.
func Body(body []byte, count int) *Source {
	number := 0
	return &Source{unit: "message", next: func() (item, error) {
		if number++; number > count {
			return item{}, io.EOF
		}
		return item{body: body, number: number, last: true}, nil
	}}
}

// Lines returns a Source that repeats each line of a text, without its line ending. Empty lines are skipped, but counted.
func Lines(text io.Reader, count int) *Source {
	s := &Source{unit: "line"}
	if f, ok := text.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			s.size = info.Size()
		}
	}
	lines := bufio.NewReader(textfile.NewReader(countingReader{text, &s.read}))
	var line item
	left, ended := 0, false
	s.next = func() (item, error) {
		for left == 0 {
			if ended { // a terminal would wait for a second Ctrl-D
				return item{}, io.EOF
			}
			body, err := lines.ReadBytes('\n')
			line.number++
			if ended = errors.Is(err, io.EOF); err != nil && !ended { // a part of a line is not sent
				return item{number: line.number}, err
			}
			if line.body = bytes.TrimRight(body, "\r\n"); len(line.body) > 0 {
				left = count
			}
		}
		left--
		line.last = left == 0
		return line, nil
	}
	return s
}

type countingReader struct {
	io.Reader
	count *atomic.Int64
}

func (r countingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.count.Add(int64(n))
	return n, err
}

// batch is the messages of one request, or the error with which the source has ended.
type batch struct {
	items []item
	bytes int
	err   error // items has one entry, with the number at which reading has failed
}

// readBatches writes batches to out until the source or ctx ends, and then closes out.
func (s *Source) readBatches(ctx context.Context, size int, out chan<- batch) {
	defer close(out)
	emit := func(b batch) bool {
		select {
		case out <- b:
			return true
		case <-ctx.Done():
			return false
		}
	}
	var b batch
	for {
		it, err := s.next()
		if err == nil && len(b.items) > 0 && it.queue != b.items[0].queue {
			if !emit(b) {
				return
			}
			b = batch{}
		}
		if err == nil {
			b.items, b.bytes = append(b.items, it), b.bytes+len(it.body)
		}
		if b.bytes > MaxBody {
			emit(batch{items: b.items[:1], err: fmt.Errorf("the request has more than %d bytes, which is the limit: send shorter lines, or lower --batch", MaxBody)})
			return
		}
		if len(b.items) == size || err != nil && len(b.items) > 0 {
			if !emit(b) {
				return
			}
			b = batch{}
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				emit(batch{items: []item{it}, err: err})
			}
			return
		}
	}
}
