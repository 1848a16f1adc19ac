package sending

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// A leader that serves has all that earlier leaders have committed, and nothing else of theirs can be committed any more. So its log settles the fate of
// the sends that they have left unanswered: it looks for the records of the connection, which name it as their born host.

// Doubt describes the range of the log that contains the records of a connection's unanswered sends, if they were stored.
type Doubt struct {
	Term  uint64             `json:"term"`  // none is of an earlier one
	From  message.Position   `json:"from"`  // where an entry begins; none lies before
	After message.Position   `json:"after"` // all lie behind
	Told  []message.Position `json:"told"`  // records behind After that belong to answered sends, which may look the same
}

// maxSearch bounds the bytes of a search, for which other connections wait.
const maxSearch = 1 << 30

// inquiry is a Doubt that waits for a search of the log.
type inquiry struct {
	Doubt
	host   netip.AddrPort
	before uint64 // the term
	found  *Earlier
	done   chan error
}

// inquiries share searches: all that come during one are served by the next.
type inquiries struct {
	searching chan struct{} // a lock, full during a search

	mu      sync.Mutex // guards waiting
	waiting []*inquiry
}

func (q *inquiries) add(list ...*inquiry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, list...)
}

func (q *inquiries) take() (all []*inquiry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	all, q.waiting = q.waiting, nil
	return all
}

func (q *inquiries) withdraw(in *inquiry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = slices.DeleteFunc(q.waiting, func(o *inquiry) bool { return o == in })
}

// Earlier finds the sends of a client's connection that were stored before a term but not answered. It reads the log.
// REQUIRES: this node has served in term.
func (s *Service) Earlier(ctx context.Context, term uint64, client netip.AddrPort, d Doubt) (*Earlier, error) {
	sh := s.store.Shard
	if start, end := sh.Log().Start(), sh.Applied(); d.From < max(start, end-maxSearch) || d.From > end {
		return nil, fmt.Errorf("position %d is not in the newest %d bytes of the log, which has %d to %d", d.From, maxSearch, start, end)
	}
	return s.inquiries.ask(ctx, sh.Log(), newInquiry(term, client, d))
}

func newInquiry(term uint64, client netip.AddrPort, d Doubt) *inquiry {
	d.Told = slices.Sorted(slices.Values(d.Told))
	return &inquiry{Doubt: d, host: asStored(client), before: term, done: make(chan error, 1)}
}

// ask waits until another goroutine has searched the log for an inquiry, or does the search itself.
func (q *inquiries) ask(ctx context.Context, log *commitlog.Log, in *inquiry) (*Earlier, error) {
	q.add(in)
	defer q.withdraw(in)
	for {
		select {
		case err := <-in.done:
			return in.found, err
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case q.searching <- struct{}{}:
		}
		if len(in.done) == 0 {
			q.serve(ctx, log)
		}
		<-q.searching
	}
}

// asStored converts an address to the form that a record stores: unmapped, without a zone, and 0.0.0.0 if unset.
func asStored(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(cmp.Or(a.Addr().Unmap().WithZone(""), netip.IPv4Unspecified()), a.Port())
}

// serve answers all waiting inquiries with one search. If ctx ends first, it leaves them to the next searcher.
func (q *inquiries) serve(ctx context.Context, log *commitlog.Log) {
	all := q.take()
	if len(all) == 0 {
		return
	}
	err := search(ctx, log, all)
	if err != nil && ctx.Err() != nil {
		q.add(all...)
		return
	}
	for _, in := range all {
		in.done <- err
	}
}

var errSearched = errors.New("the earlier terms end here")

// search reads the log once for some inquiries.
func search(ctx context.Context, log *commitlog.Log, all []*inquiry) error {
	from, before, byHost := all[0].From, uint64(0), map[netip.AddrPort][]*inquiry{}
	for _, in := range all {
		from, before, byHost[in.host] = min(from, in.From), max(before, in.before), append(byHost[in.host], in)
		in.found = newEarlier()
	}
	var rec message.Record
	var records packed.Reader
	err := log.Iterate(from, func(f commitlog.Frame) error {
		switch {
		case f.Term >= before:
			return errSearched
		case f.Flags&commitlog.FlagLost != 0:
			return fmt.Errorf("entry %d: %w", f.Index, commitlog.ErrDamaged)
		case f.Kind != commitlog.KindMessages:
			return nil
		}
		records.Reset(f.Payload)
		for range f.Count {
			from := records.Offset()
			if err := records.Parse(&rec); err != nil {
				return fmt.Errorf("entry %d: %w", f.Index, err)
			}
			size := records.Offset() - from
			for _, in := range byHost[rec.BornHost] {
				if in.wants(f.Term, rec.Position) {
					in.found.add(&rec, size)
				}
			}
		}
		return ctx.Err()
	})
	if err != nil && !errors.Is(err, errSearched) {
		return fmt.Errorf("search the log from %d: %w", from, err)
	}
	return nil
}

func (in *inquiry) wants(term uint64, at message.Position) bool {
	_, told := slices.BinarySearch(in.Told, at)
	return term >= in.Term && term < in.before && at >= in.From && at > in.After && !told
}
