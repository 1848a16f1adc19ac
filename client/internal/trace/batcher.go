package trace

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// How many records and bytes a trace message has at most, and how long a record waits for others.
const (
	maxRecords = 20
	maxBytes   = 64 << 10
	maxWait    = time.Second
)

// Batcher collects records into messages.
type Batcher struct {
	// Send gets each message that is full or has waited long enough. It must not block, and is not called after Close.
	Send func(body []byte, keys []string)

	mu     sync.Mutex
	body   []byte
	keys   []string
	count  int
	timer  *time.Timer // runs while there is something to send
	closed bool
}

// escape removes record and field separators from a value.
var escape = strings.NewReplacer("\x01", " ", "\x02", " ")

// add takes a record, whose last fields may be missing.
func (b *Batcher) add(keys []string, fields ...string) {
	b.mu.Lock()
	for i, f := range fields {
		if i > 0 {
			b.body = append(b.body, 1)
		}
		b.body = append(b.body, escape.Replace(f)...)
	}
	b.body = append(b.body, 2)
	b.keys = append(b.keys, keys...)
	b.count++
	if b.count == 1 {
		b.timer = time.AfterFunc(maxWait, b.flush)
	}
	full := b.count >= maxRecords || len(b.body) >= maxBytes
	b.mu.Unlock()
	if full {
		b.flush()
	}
}

// take removes the collected records; body is nil if there are none. mu is held.
func (b *Batcher) take() (body []byte, keys []string) {
	if b.timer != nil {
		b.timer.Stop()
	}
	if b.count == 0 || b.closed {
		return nil, nil
	}
	slices.Sort(b.keys)
	body, keys = b.body, slices.Compact(b.keys) // RocketMQ finds a message once for each time it has a key
	b.body, b.keys, b.count = nil, nil, 0
	return body, keys
}

func (b *Batcher) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if body, keys := b.take(); body != nil {
		b.Send(body, keys)
	}
}

// Close returns the records that were not sent; body is nil if there are none.
func (b *Batcher) Close() (body []byte, keys []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	body, keys = b.take()
	b.closed = true
	return body, keys
}
