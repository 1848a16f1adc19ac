package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// A server treats the commit of a lower offset as a seek backwards, so an outdated commit would make the group consume messages again. To
// prevent that, the commits of a queue run one at a time, and each reads the current offset just before it is sent. Before its final commit
// of a queue, a member also checks whether another member has committed an offset for that queue.

// commitOffsets commits the offsets of all assigned queues.
func (m *groupMember) commitOffsets(ctx context.Context) {
	for _, l := range m.allAssignedQueues() {
		if ctx.Err() != nil {
			return
		}
		// Use the client's context, which closing the consumer does not cancel. A canceled commit could reach the broker after the final
		// commit that Close makes.
		try, cancel := context.WithTimeout(m.c.ctx, m.c.o.timeout)
		err := l.commitOffset(try)
		cancel()
		if err != nil && !l.fetched.Stopped() && !errors.Is(err, ignoredCommitError{}) {
			m.c.o.log.Warn("cannot commit; it is tried again", "queue", l.queue, "error", err)
		}
	}
	if err := m.progress.Flush(); err != nil {
		m.c.o.log.Warn("cannot write the progress of a broadcast member; it is tried again", "error", err)
	}
}

// commitOffset commits the queue's current offset. It returns [ErrLost] if the queue no longer belongs to this member.
func (l *assignedQueue) commitOffset(ctx context.Context) error {
	select {
	case l.committing <- struct{}{}:
		defer func() { <-l.committing }()
	case <-ctx.Done():
		return fmt.Errorf("commit %v: %w", l.queue, ctx.Err())
	}
	return l.commitOffsetLocked(ctx, false)
}

// commitFinalOffset commits the offset of a queue that this member has stopped consuming. Later calls do nothing, except for an ordered
// queue, which stays locked until its last handler returns and is then committed again.
func (l *assignedQueue) commitFinalOffset() error {
	l.committing <- struct{}{}
	defer func() { <-l.committing }()
	if l.finalCommitDone || l.m.o.manualCommit {
		return nil
	}
	l.finalCommitDone = !l.m.o.ordered
	ctx, cancel := context.WithTimeout(l.m.c.ctx, l.m.c.o.timeout)
	defer cancel()
	err := l.commitOffsetLocked(ctx, true)
	if errors.Is(err, remoting.ErrClosed) { // the server may have restarted, which only the next use of the connection shows
		err = l.commitOffsetLocked(ctx, true)
	}
	if errors.Is(err, ignoredCommitError{}) { // the server's offset counts
		return nil
	}
	return err
}

// commitOffsetLocked commits the queue's current offset, unless that offset is already stored. last is true if the member has stopped
// consuming the queue. The caller holds l.committing.
func (l *assignedQueue) commitOffsetLocked(ctx context.Context, last bool) error {
	s := l.fetched.State()
	at, known, needsCommit := s.Position, l.committed.Load(), l.committedEpoch != s.Epoch
	switch revoked := l.revoked.Load(); {
	case at == known && !needsCommit && (last || !l.reconnectedSinceCommit()):
		return nil
	case l.fetched.Stopped() && !last, !l.MayConsume():
		return fmt.Errorf("commit %v: %w", l.queue, ErrLost)
	// Before the final commit of an unordered queue, read the stored offset, so as not to overwrite another member's commit. If the queue
	// was not revoked, the check is skipped after an uncommitted seek or a failed commit, so that a seek just before Close takes effect.
	case last && !l.m.o.ordered && (revoked || !needsCommit):
		storedOffset, err := l.m.progress.Get(ctx, l.location, false)
		if err != nil {
			return fmt.Errorf("commit %v: %w", l.queue, err)
		}
		// Skip the commit if another member has committed a higher offset, or has taken over the queue and moved its offset backwards.
		if storedOffset != known && storedOffset > at || revoked && 0 <= storedOffset && storedOffset < known {
			return nil
		}
	}
	link := l.location.Broker.Conn() // read before the commit, during which the connection may be replaced
	stored, err := l.m.progress.Commit(ctx, l.location, at)
	if err != nil {
		l.committedEpoch = -1
		return fmt.Errorf("commit %v: %w", l.queue, err)
	}
	if !stored { // the next commit sends the offset again, even if no new message arrives
		return fmt.Errorf("commit %v: %w", l.queue, ignoredCommitError{})
	}
	l.recordCommittedOffset(at, link)
	l.committedEpoch = s.Epoch
	return nil
}

// ignoredCommitError is [ErrLost] for a queue that the member keeps.
type ignoredCommitError struct{}

func (ignoredCommitError) Error() string {
	return "the server has moved the group's offset, after a reset or a loss, and ignores this commit"
}

func (ignoredCommitError) Unwrap() error { return ErrLost }

// recordCommittedOffset remembers a committed offset and the broker connection that was in use at the time.
func (l *assignedQueue) recordCommittedOffset(at int64, link *cluster.Link) {
	l.committed.Store(at)
	l.committedLink.Store(link)
}

// reconnectedSinceCommit reports whether the broker connection has changed since the committed offset was recorded. The broker may then
// have lost the offset in a power cut or failover, so the offset must be committed again even if it has not changed.
func (l *assignedQueue) reconnectedSinceCommit() bool {
	now := l.location.Broker.Conn()
	return l.committed.Load() >= 0 && now != nil && now != l.committedLink.Load()
}
