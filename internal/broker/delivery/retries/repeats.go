package retries

import (
	"sync"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// A consumer that ends between its send-back and its commit gets the message again, and sends it back again. With a retry for each
// send-back, the copies of a failing message would double at each restart. So the leader remembers the send-backs that it has stored.
// Forgetting one costs a duplicate, never a message.

// rememberedSendBacks is the size of each of the two sets in which a shard remembers its latest send-backs.
const rememberedSendBacks = 1 << 15

// sendBack identifies a send-back. A repeat is one only in the same term, and if the group has not moved back since: a replayed message
// gets its attempts anew.
type sendBack struct {
	group         string
	position      message.Position
	givenUp       bool
	groupID       uint64
	term, rewound uint64
}

// sendBacks is a bounded set. The zero value is empty.
type sendBacks struct {
	mu            sync.Mutex
	recent, older map[sendBack]bool
}

func (t *sendBacks) has(b sendBack) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.recent[b] || t.older[b]
}

func (t *sendBacks) add(b sendBack) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.recent == nil || len(t.recent) >= rememberedSendBacks {
		t.older, t.recent = t.recent, map[sendBack]bool{}
	}
	t.recent[b] = true
}

// storeOnce runs store, unless the group has sent the message back before and its offset is still before the message.
func (s *Service) storeOnce(r *Request, g *entry.Group, rec *message.Record, store func() error) error {
	b := sendBack{group: g.Name, position: r.Position, givenUp: r.givesUp(), groupID: g.ID, term: s.store.Term()}
	topic := string(rec.Topic)
	s.store.Shard.RLock()
	b.rewound = s.store.Offsets.Rewound(g.Name, topic)
	passed := s.store.Offsets.Named(g.Name, topic).At(rec.QueueID) > rec.QueueOffset
	s.store.Shard.RUnlock()
	if r.member(g) != "" || passed { // a member's own offsets may be in its file, where the server sees no move
		return store()
	}
	if s.stored.has(b) {
		return nil
	}
	err := store()
	if err == nil {
		s.stored.add(b)
	}
	return err
}
