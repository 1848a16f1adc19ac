package client

import (
	"context"
	"fmt"

	"github.com/metaqio/metaq/client/internal/cluster"
)

// Servers take a lower offset for a seek back. So the commits of a queue go one after the other, each with the offset of that moment, and who gives a
// queue up looks first whether somebody else has committed it since.

// commit tells the servers how far we are with all queues.
func (m *member) commit(ctx context.Context) {
	for _, l := range m.all() {
		if ctx.Err() != nil {
			return
		}
		try, cancel := context.WithTimeout(m.c.ctx, m.c.o.timeout) // not cut short by Close, whose commit could overtake it
		err := l.commit(try)
		cancel()
		if err != nil && !l.fetched.Stopped() {
			m.c.o.log.Warn("cannot commit; it is tried again", "queue", l.queue, "error", err)
		}
	}
	if err := m.progress.Flush(); err != nil {
		m.c.o.log.Warn("cannot write the progress of a broadcast member; it is tried again", "error", err)
	}
}

// commit stores how far we are. Errors: [ErrLost].
func (l *lane) commit(ctx context.Context) error {
	select {
	case l.committing <- struct{}{}:
		defer func() { <-l.committing }()
	case <-ctx.Done():
		return fmt.Errorf("commit %v: %w", l.queue, ctx.Err())
	}
	return l.save(ctx, false)
}

// commitLast commits a queue that we give up. Only an ordered one, which stays locked for a late handler, may be committed again.
func (l *lane) commitLast() error {
	l.committing <- struct{}{}
	defer func() { <-l.committing }()
	if l.sealed || l.m.o.manual {
		return nil
	}
	l.sealed = !l.m.o.ordered
	ctx, cancel := context.WithTimeout(l.m.c.ctx, l.m.c.o.timeout)
	defer cancel()
	return l.save(ctx, true)
}

// save stores how far we are, unless that is stored. committing is held.
func (l *lane) save(ctx context.Context, last bool) error {
	s := l.fetched.State()
	at, known, due := s.Position, l.committed.Load(), l.saved != s.Epoch
	switch ceded := l.ceded.Load(); {
	case at == known && !due && (last || !l.reconnected()):
		return nil
	case l.fetched.Stopped() && !last, !l.Owns():
		return fmt.Errorf("commit %v: %w", l.queue, ErrLost)
	case last && !l.m.o.ordered && (ceded || !due): // a seek before Close counts in any case
		theirs, err := l.m.progress.Get(ctx, l.place, false)
		if err != nil {
			return fmt.Errorf("commit %v: %w", l.queue, err)
		}
		if theirs != known && theirs > at || ceded && 0 <= theirs && theirs < known { // somebody is further, or has gone back
			return nil
		}
	}
	over := l.place.Broker.Conn() // afterwards it may be the next one already
	stored, err := l.m.progress.Commit(ctx, l.place, at)
	if err != nil {
		l.saved = -1
		return fmt.Errorf("commit %v: %w", l.queue, err)
	}
	if stored { // otherwise the next commit repeats the offset, also if no further message comes
		l.noteCommitted(at, over)
		l.saved = s.Epoch
	}
	return nil
}

func (l *lane) noteCommitted(at int64, over *cluster.Link) {
	l.committed.Store(at)
	l.heardOver.Store(over)
}

// reconnected reports whether the broker may have lost the committed offset, by a power cut or a takeover. No later message may come to repeat it.
func (l *lane) reconnected() bool {
	now := l.place.Broker.Conn()
	return l.committed.Load() >= 0 && now != nil && now != l.heardOver.Load()
}
