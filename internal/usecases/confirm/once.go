package confirm

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// Lifetime is for how long an answer is repeated.
	Lifetime = 12 * time.Hour
	// maxBytes bounds all remembered answers; the oldest go first.
	maxBytes, answerOverhead = 16 << 20, 1 << 10
)

// Once remembers the answers to requests that have succeeded. It is safe for concurrent use.
type Once struct {
	mu      sync.Mutex
	id      string
	answers map[[sha256.Size]byte]*answer
	kept    []*answer // the oldest first
	bytes   int
	since   time.Time // no answer to a later request is forgotten
}

// answer records a response.
type answer struct {
	key    [sha256.Size]byte
	begun  time.Time
	done   chan struct{}
	status int
	header http.Header
	body   []byte
}

func (a *answer) Header() http.Header { return a.header }

func (a *answer) WriteHeader(status int) { a.status = status }

func (a *answer) Write(p []byte) (int, error) {
	a.body = append(a.body, p...)
	return len(p), nil
}

func (a *answer) succeeded() bool { return a.status < http.StatusBadRequest }

// Ticket returns the name of a request that is yet to be made, such as the submission of a form.
func (o *Once) Ticket() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.id == "" {
		o.id = rand.Text()[:8]
	}
	return fmt.Sprintf("%s-%d-%s", o.id, time.Now().UnixMilli(), rand.Text()[:12])
}

// Covers reports whether an earlier request with a ticket would still be known. It is not if another process has made the ticket.
func (o *Once) Covers(ticket string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	parts := strings.Split(ticket, "-")
	if len(parts) != 3 || parts[0] != o.id {
		return false
	}
	ms, err := strconv.ParseInt(parts[1], 10, 64)
	return err == nil && time.UnixMilli(ms).After(o.since) && time.Since(time.UnixMilli(ms)) < Lifetime
}

// Serve answers a request by serve, unless one with the same parts has succeeded or is being served. The parts have to include the caller, because
// an answer may have a secret. serve must not be interrupted by the client: a browser drops the first request of a double click.
func (o *Once) Serve(ctx context.Context, w http.ResponseWriter, serve func(http.ResponseWriter), parts ...string) {
	key := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	a, first := o.begin(key)
	if first {
		o.record(a, serve)
	} else {
		select {
		case <-a.done:
		case <-ctx.Done():
			return
		}
	}
	maps.Copy(w.Header(), a.header.Clone())
	w.WriteHeader(a.status)
	_, _ = w.Write(a.body) // it fails only if the client is gone
}

func (o *Once) begin(key [sha256.Size]byte) (_ *answer, first bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.forget()
	if a := o.answers[key]; a != nil {
		return a, false
	}
	if o.answers == nil {
		o.answers = map[[sha256.Size]byte]*answer{}
	}
	o.answers[key] = &answer{key: key, begun: time.Now(), done: make(chan struct{}), status: http.StatusOK, header: http.Header{}}
	return o.answers[key], true
}

func (o *Once) record(a *answer, serve func(http.ResponseWriter)) {
	returned := false
	defer func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		if !returned {
			a.status, a.body = http.StatusInternalServerError, nil
		}
		if a.succeeded() {
			o.kept, o.bytes = append(o.kept, a), o.bytes+len(a.body)+answerOverhead
			o.forget()
		} else {
			delete(o.answers, a.key)
		}
		close(a.done)
	}()
	serve(a)
	returned = true
}

// REQUIRES: o.mu.
func (o *Once) forget() {
	for len(o.kept) > 0 && (o.bytes > maxBytes || time.Since(o.kept[0].begun) > Lifetime) {
		a := o.kept[0]
		o.kept[0], o.kept, o.bytes = nil, o.kept[1:], o.bytes-len(a.body)-answerOverhead
		delete(o.answers, a.key)
		if a.begun.After(o.since) {
			o.since = a.begun
		}
	}
}
