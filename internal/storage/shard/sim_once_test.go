package shard_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// TestThreeReplicasStoreOnce has clients send the same messages again and again, alone and several in a batch, to
// whichever node leads, whether they got an answer or not. Afterwards no key is there twice, and every answer to a key
// named the same place, where the message is.
func TestThreeReplicasStoreOnce(t *testing.T) {
	first, n := seeds(t, 25)
	acked, repeated := 0, 0
	for seed := first; seed < first+n; seed++ {
		w := newWorld(seed)
		w.once = newSimOnce(w)
		if err := w.run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		acked, repeated = acked+len(w.once.acked), repeated+w.once.repeated
	}
	require.Greater(t, acked, int(n)*20)
	require.Greater(t, repeated, int(n)*20)
}

// TestLookingOnlyIntoTheFoldedWindowIsCaught breaks the rule on purpose: a message counts as new when the window had
// nothing like it when the client's request was read, whatever is on its way.
func TestLookingOnlyIntoTheFoldedWindowIsCaught(t *testing.T) {
	for seed := uint64(1); seed <= 200; seed++ {
		w := newWorld(seed)
		w.once = newSimOnce(w)
		w.once.byWindow = true
		if err := w.run(); err != nil {
			require.ErrorIs(t, err, errTwice, "seed %d", seed)
			t.Logf("seed %d: %v", seed, err)
			return
		}
	}
	t.Fatal("200 seeds without a message that is there twice")
}

var errTwice = errors.New("a message is there twice, or elsewhere than its sender was told")

// simOnce are clients of a topic whose messages are stored once.
type simOnce struct {
	w        *world
	byWindow bool
	body     int // bytes; a few when 0
	keys     []string
	acked    map[string]place
	repeated int
	wrong    error
}

func newSimOnce(w *world) *simOnce { return &simOnce{w: w, acked: map[string]place{}} }

func (o *simOnce) step(n *node) error {
	if o == nil || n.r == nil || n.r.failed != nil || o.w.rng.IntN(4) > 0 || !n.r.Leading() {
		return nil
	}
	if n.r.windows.Of([]byte("D")) == nil {
		b := &shard.Batch{}
		topic := putTopic("D", simQueues)
		topic.Topic.Attributes = map[string]string{dedup.AttributeMode: "unique-key"}
		b.Command(topic)
		n.r.submit(b)
		return nil
	}
	b := &shard.Batch{}
	var keys []string
	for range 1 + o.w.rng.IntN(4) {
		key := fmt.Sprintf("k%d", len(o.keys))
		if len(o.keys) > 0 && o.w.rng.IntN(2) == 0 {
			key = o.keys[len(o.keys)-1-o.w.rng.IntN(min(len(o.keys), 12))]
		} else {
			o.keys = append(o.keys, key)
		}
		keys = append(keys, key)
		o.add(n.r, b, key)
	}
	if o.w.rng.IntN(5) == 0 {
		b.Command(&entry.CommitOffsets{Group: "G", Topic: "D", Items: []entry.QueueAt{{Offset: 1}}})
	}
	b.Done = func(b *shard.Batch) {
		if b.Err == nil {
			o.ack(b, keys)
		}
	}
	n.r.Submit(b)
	return o.wrong
}

// add puts a message into a batch as a pass does.
func (o *simOnce) add(r *replica, b *shard.Batch, key string) {
	r.RLock()
	defer r.RUnlock()
	q := int32(o.w.rng.IntN(simQueues))
	start := len(b.Records)
	props := []byte(message.PropertyUniqueKey + "\x01" + key + "\x02")
	b.Records = message.AppendRecord(b.Records, &message.Record{
		Topic: []byte("D"), Body: make([]byte, cmp.Or(o.body, o.w.rng.IntN(200))), Properties: props, QueueID: q, BornTime: 1,
		BornHost: netip.MustParseAddrPort("10.0.0.1:1"), StoreHost: netip.MustParseAddrPort("10.0.0.2:2"),
	})
	window := r.windows.Of([]byte("D"))
	claim := window.Claim(len(b.Msgs), dedup.Hash([]byte(key)), len(b.Records)-len(key)-1, len(key))
	if o.byWindow && !slices.ContainsFunc(window.Find(nil, claim.Value, r.LeadingTerm()), func(a dedup.Alike) bool { return a.Batch == nil }) {
		claim.Len = 0
	}
	b.Epoch = r.windows.Epoch()
	if o.w.rng.IntN(10) == 0 {
		b.Epoch = 0 // folded by name, as after a change of topics
	}
	b.Claims = append(b.Claims, claim)
	b.Msgs = append(b.Msgs, shard.Msg{
		Target: r.queues.Topic([]byte("D")).Queues[q], Start: int32(start), Size: int32(len(b.Records) - start),
		TimeAt: int32(message.StoreTimeAt(b.Records[start:])),
	})
	indexKey(b, "D", key)
}

func (o *simOnce) ack(b *shard.Batch, keys []string) {
	for i, key := range keys {
		at := place{queue: queueOf(b, i), offset: b.Msgs[i].Offset, pos: b.Position(i)}
		if d, ok := b.Omitted(i); ok {
			at.queue = d.Queue
			if d.Offset != at.offset || d.Position != at.pos {
				o.wrong = fmt.Errorf("%w: %s: %+v and %+v", errTwice, key, d, at)
			}
		}
		before, ok := o.acked[key]
		if ok && before != at {
			o.wrong = fmt.Errorf("%w: %s: first %+v, then %+v", errTwice, key, before, at)
		}
		if ok {
			o.repeated++
		}
		o.acked[key] = at
	}
}

// check looks at what is there.
func (o *simOnce) check(n *node) error {
	if o == nil {
		return nil
	}
	found := map[string]place{}
	t := n.r.queues.Topic([]byte("D"))
	for id := int32(0); t != nil && id < simQueues; id++ {
		q := t.Queues[id]
		for off := message.QueueOffset(0); off < q.End(); off++ {
			var e [1]queue.Entry
			if k, err := q.Read(off, e[:]); err != nil || k != 1 {
				if _, err = q.Stored().Read(off, e[:]); err != nil {
					return err
				}
			}
			raw, err := n.r.Log().Read(nil, e[0].Position, int(e[0].Size))
			if err != nil {
				return err
			}
			var rec message.Record
			if _, err := rec.Parse(raw); err != nil {
				return err
			}
			key, _ := message.Property(rec.Properties, message.PropertyUniqueKey)
			if before, ok := found[string(key)]; ok {
				return fmt.Errorf("%w: %s at %d and %d", errTwice, key, before.pos, rec.Position)
			}
			found[string(key)] = place{queue: rec.QueueID, offset: rec.QueueOffset, pos: rec.Position}
		}
	}
	for key, at := range o.acked {
		if found[key] != at {
			return fmt.Errorf("%w: %s: its sender was told %+v, it is at %+v", errTwice, key, at, found[key])
		}
	}
	return o.wrong
}
