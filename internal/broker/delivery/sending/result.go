package sending

import (
	"bytes"
	"net/netip"
	"slices"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Ticket says where the messages of a request are in a batch. With at most four fields and 32 bytes, the compiler keeps it in registers.
type Ticket struct {
	extent
	queue int32 // that the client is told
	due   int64 // ms, of a message that can be recalled; 0: it cannot
	to    *destination
}

// Queue returns the chosen queue.
func (t *Ticket) Queue() int32 { return t.queue }

// Count is the number of the request's messages.
func (t *Ticket) Count() int { return int(t.count) }

// extent is a request's part of a batch. message.MaxBatch and message.MaxProperties fit into its lengths.
type extent struct {
	first         int32 // of Batch.Msgs
	keyAt         int32 // of the unique key in Batch.Records; a request with several messages has none there
	count, keyLen uint16
}

// Key is the unique key of a single message, in the memory of its batch.
func (e extent) Key(batch *shard.Batch) []byte { return batch.Records[e.keyAt:][:e.keyLen] }

// Sent is the result of a send: where its messages are stored. For a duplicate it describes the original.
type Sent struct {
	Queue     int32
	Offset    message.QueueOffset   // of the first message; of a half message, among the half messages
	Positions []message.Position    // of each
	Offsets   []message.QueueOffset `cbor:"-"` // of each member of a batch, unless the topic deduplicates
	Time      int64                 // ms, when they were stored
	Key       []byte                // unique key; of several messages, that of the request, if it has one
	Handle    []byte                // by which a timed message can be recalled; empty for others
	Host      netip.AddrPort        // in their ids, if an earlier leader has stored them; else not valid
	Spooled   bool                  `cbor:",omitempty"` // they wait on one node's disk for a leader, and have neither offset nor positions
	Mergeable bool                  `cbor:"-"`          // the topic takes the members of a batch as it would take each alone
}

// Clone copies a result with everything that it refers to.
func (s *Sent) Clone() Sent {
	own := *s
	own.Positions, own.Key, own.Handle = slices.Clone(s.Positions), bytes.Clone(s.Key), append([]byte(nil), s.Handle...)
	own.Offsets = slices.Clone(s.Offsets)
	return own
}

// Result fills sent with the outcome of a request whose batch is done. The result refers to the memory of sent and of the batch.
func (s *Service) Result(sent *Sent, batch *shard.Batch, t *Ticket) error {
	if batch.Err != nil {
		return batch.Err
	}
	first := &batch.Msgs[t.first]
	if first.Gone {
		return refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist, it was deleted meanwhile", t.to.name)
	}
	sent.Queue, sent.Offset, sent.Time, sent.Key = t.queue, first.Offset, batch.Time, t.Key(batch)
	sent.Positions, sent.Handle, sent.Mergeable = sent.Positions[:0], sent.Handle[:0], t.to.mergeable
	sent.Offsets = sent.Offsets[:0]
	for i := int(t.first); i < int(t.first)+int(t.count); i++ {
		sent.Positions = append(sent.Positions, batch.Position(i))
		if t.keyLen == 0 { // as in every batch; a single send needs only Offset
			sent.Offsets = append(sent.Offsets, batch.Msgs[i].Offset)
		}
	}
	parked := sent.Positions[0]
	if d, ok := batch.Omitted(int(t.first)); ok {
		sent.Queue, parked = d.Queue, -1 // the original may be due at another time
	}
	if t.due != 0 {
		sent.Handle = message.AppendRecallHandle(sent.Handle, t.to.name, s.store.Config().Name, t.due, sent.Key, parked)
	}
	return nil
}
