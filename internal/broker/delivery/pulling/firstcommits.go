package pulling

import (
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// firstCommits holds the first commit of a group in a queue from its proposal until the replicas have stored it. The view has no place to announce
// such a commit, and a member that was told "no offset" meanwhile could begin at the end of the queue.
type firstCommits struct {
	batches atomic.Int32 // in of

	mu sync.Mutex // guards of
	of map[*shard.Batch][]firstCommit
}

// firstCommit is one of them.
type firstCommit struct {
	committed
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
func (f *firstCommits) find(o committed) message.QueueOffset {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := offset.None
	for _, commits := range f.of {
		for _, c := range commits {
			if c.committed == o {
				at = max(at, c.offset)
			}
		}
	}
	return at
}

// Landed is to be called by the Done of each batch that a pass of a loop has filled.
func (s *Service) Landed(batch *shard.Batch) {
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
		p.firsts.add(p.tx.Batch, firstCommit{committed{name, topic, queue}, off})
	}
	p.tx.Forward(name, topic, queue, off)
}
