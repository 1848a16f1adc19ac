package client

import (
	"context"
	"fmt"

	"github.com/metaqio/metaq/client/internal/cluster"
)

// Servers treat the commit of a lower offset as a seek backwards. So the commits of a queue are serialized, each uses the current offset,
// and a member that gives up a queue first checks whether another member has committed since.

// commitOffsets commits the offsets of all assigned queues.
func (m *groupMember) commitOffsets(ctx context.Context) {
	for _, l := range m.allAssignedQueues() {
		if ctx.Err() != nil {
			return
		}
		try, cancel := context.WithTimeout(m.c.ctx, m.c.o.timeout) // not canceled by Close, whose commit could then overtake this one
		err := l.commitOffset(try)
		cancel()
		if err != nil && !l.fetched.Stopped() {
			m.c.o.log.Warn("cannot commit; it is tried again", "queue", l.queue, "error", err)
		}
	}
	if err := m.progress.Flush(); err != nil {
		m.c.o.log.Warn("cannot write the progress of a broadcast member; it is tried again", "error", err)
	}
}

// commitOffset commits the queue's offset. Errors: [ErrLost].
func (l *assignedQueue) commitOffset(ctx context.Context) error {
	select {
	case l.committing <- struct{}{}:
		defer func() { <-l.committing }()
	case <-ctx.Done():
		return fmt.Errorf("commit %v: %w", l.queue, ctx.Err())
	}
	return l.commitOffsetLocked(ctx, false)
}

// commitFinalOffset makes the final commit of a queue that is given up. Only an ordered queue, which stays locked for a late handler, may be
// committed again.
func (l *assignedQueue) commitFinalOffset() error {
	l.committing <- struct{}{}
	defer func() { <-l.committing }()
	if l.finalCommitDone || l.m.o.manualCommit {
		return nil
	}
	l.finalCommitDone = !l.m.o.ordered
	ctx, cancel := context.WithTimeout(l.m.c.ctx, l.m.c.o.timeout)
	defer cancel()
	return l.commitOffsetLocked(ctx, true)
}

// commitOffsetLocked commits the current offset, unless it is already stored. last marks the queue's final commit. The caller holds the commit lock.
func (l *assignedQueue) commitOffsetLocked(ctx context.Context, last bool) error {
	s := l.fetched.State()
	at, known, needsCommit := s.Position, l.committed.Load(), l.committedEpoch != s.Epoch
	switch revoked := l.revoked.Load(); {
	case at == known && !needsCommit && (last || !l.reconnectedSinceCommit()):
		return nil
	case l.fetched.Stopped() && !last, !l.Owns():
		return fmt.Errorf("commit %v: %w", l.queue, ErrLost)
	case last && !l.m.o.ordered && (revoked || !needsCommit): // a seek just before Close is committed without this check
		storedOffset, err := l.m.progress.Get(ctx, l.location, false)
		if err != nil {
			return fmt.Errorf("commit %v: %w", l.queue, err)
		}
		if storedOffset != known && storedOffset > at || revoked && 0 <= storedOffset && storedOffset < known { // another member is ahead, or has sought backwards
			return nil
		}
	}
	link := l.location.Broker.Conn() // read first: the connection may be replaced during the commit
	stored, err := l.m.progress.Commit(ctx, l.location, at)
	if err != nil {
		l.committedEpoch = -1
		return fmt.Errorf("commit %v: %w", l.queue, err)
	}
	if stored { // otherwise the next commit sends the offset again, even if no new message arrives
		l.recordCommittedOffset(at, link)
		l.committedEpoch = s.Epoch
	}
	return nil
}

// recordCommittedOffset remembers a committed offset and the broker connection that was in use at the time.
func (l *assignedQueue) recordCommittedOffset(at int64, link *cluster.Link) {
	l.committed.Store(at)
	l.committedLink.Store(link)
}

// reconnectedSinceCommit reports whether the broker connection has changed since the committed offset was recorded. The broker may then have lost the
// offset in a power cut or failover, so even an idle queue must commit again.
func (l *assignedQueue) reconnectedSinceCommit() bool {
	now := l.location.Broker.Conn()
	return l.committed.Load() >= 0 && now != nil && now != l.committedLink.Load()
}
