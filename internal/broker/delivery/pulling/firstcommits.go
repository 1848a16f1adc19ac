package pulling

import (
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// firstCommits keeps the first commit of a group in a queue from its proposal until the replicas have stored it. The view cannot show such
// a commit early, and a member that was told "no offset" meanwhile could begin at the end of the queue.
type firstCommits struct {
	batches atomic.Int32 // in of

	mu sync.Mutex // guards of
	of map[*shard.Batch][]firstCommit
}

// firstCommit is a group's first commit in a queue, which is not replicated yet.
type firstCommit struct {
	groupQueue
	offset message.QueueOffset
}

func (f *firstCommits) add(batch *shard.Batch, c firstCommit) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.of == nil {
		f.of = map[*shard.Batch][]firstCommit{}
	}
	f.of[batch] = append(f.of[batch], c)
	f.batches.Store(int32(len(f.of)))
}

// find is the highest of the commits for a queue, or offset.None.
func (f *firstCommits) find(o groupQueue) message.QueueOffset {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := offset.None
	for _, commits := range f.of {
		for _, c := range commits {
			if c.groupQueue == o {
				at = max(at, c.offset)
			}
		}
	}
	return at
}

// CompleteBatch forgets the first commits of a completed batch. The Done callback of each batch that a loop's pass has filled must call it.
func (s *Service) CompleteBatch(batch *shard.Batch) {
	f := &s.firsts
	if f.batches.Load() == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.of, batch)
	f.batches.Store(int32(len(f.of)))
}

// commitOffset puts an offset that is kept under a name into the pass's batch.
func (p *Pass) commitOffset(name, topic string, queue int32, off message.QueueOffset) {
	if !p.blocking && p.store.Replicated() && p.tx.Offsets(name, topic).At(queue) == offset.None {
		p.firsts.add(p.tx.Batch, firstCommit{groupQueue{name, topic, queue}, off})
	}
	p.tx.Forward(name, topic, queue, off)
}
