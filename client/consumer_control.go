package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// close makes the member leave its group; only the first call does the work. Every call waits until the member has left, except a call from
// one of the member's own handlers.
func (m *groupMember) close() error {
	if m.c.closeAsyncIfInHandler(m.close, m) {
		return nil
	}
	m.stopped.Store(true)
	m.leaveOnce.Do(func() { m.leaveErr = m.leaveGroup() })
	return m.leaveErr
}

// queues returns the member's assigned queues, sorted by topic, broker and ID.
func (m *groupMember) queues() []Queue {
	assignedQueues := m.allAssignedQueues()
	queues := make([]Queue, len(assignedQueues))
	for i, l := range assignedQueues {
		queues[i] = l.queue
	}
	slices.SortFunc(queues, func(a, b Queue) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.ID, b.ID))
	})
	return queues
}

// setPaused stops or resumes fetching for all queues of the member.
func (m *groupMember) setPaused(paused bool) {
	m.fetcher.SetPaused(paused)
	for _, l := range m.allAssignedQueues() {
		l.fetched.Pull()
	}
}

// findAssignedQueue returns the state of q, or ErrLost if q is not assigned to the member.
func (m *groupMember) findAssignedQueue(q Queue) (*assignedQueue, error) {
	for _, l := range m.allAssignedQueues() {
		if l.queue == q {
			return l, nil
		}
	}
	return nil, fmt.Errorf("%v: %w", q, ErrLost)
}

func (m *groupMember) seek(q Queue, offset int64) error {
	if offset < 0 {
		return invalidErrorf("Seek: offset %d is less than 0", offset)
	}
	l, err := m.findAssignedQueue(q)
	if err != nil {
		return err
	}
	// Reject an offset beyond the end of the queue. If the end offset cannot be read, accept the seek: the broker corrects an invalid
	// offset at the next pull.
	if offset > l.fetched.State().Next {
		if end, err := l.location.End(m.ctx); err == nil && offset > end {
			return invalidErrorf("Seek: offset %d is beyond the end of %v, which is %d", offset, q, end)
		}
	}
	l.fetched.Move(offset)
	return nil
}

func (m *groupMember) lag(ctx context.Context) (map[Queue]int64, error) {
	lag := map[Queue]int64{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	var problems []error
	for _, l := range m.allAssignedQueues() {
		asking.Go(func() {
			end, err := l.location.End(ctx)
			mu.Lock()
			defer mu.Unlock()
			problems = append(problems, err)
			if err == nil {
				lag[l.queue] = max(end-l.fetched.State().Position, 0)
			}
		})
	}
	asking.Wait()
	return lag, errors.Join(problems...)
}
