package retention

import (
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A topic with the attribute cleanup.policy=COMPACTION keeps the newest message of each key (KEYS). The leader finds the superseded
// messages, and removes them from their queues with a log entry (entry.Compact). Messages younger than the topic's compaction lag are kept,
// so a consumer that keeps up sees every message. A run stops at the first open transaction, and removes aborted messages.

const (
	// smallQueueMessages is the queue length up to which a single new message triggers compaction. A longer queue must first grow by half,
	// so each message is read only a few times in total.
	smallQueueMessages = 10_000
	// compactionKeys bounds the memory of one run over a queue: the keys of messages that are new.
	compactionKeys = 1 << 20
	// compactionRead is how many bytes are read at once.
	compactionRead = 256 << 10
	// compactionBatch is the number of messages that one log entry removes.
	compactionBatch = 4096
	// compactionPause is the least time between two runs over a topic whose own lag is short.
	compactionPause = 15 * time.Second
	// DeletionTime is for how long a tombstone stays after the run that has removed its key's values, unless the topic says otherwise.
	// A reader that has got one of these values, and reaches the end within that time, does not miss the tombstone.
	DeletionTime = 24 * time.Hour
)

// runCompaction compacts the topics that ask for it, until ctx ends.
func (s *Service) runCompaction(ctx context.Context) error {
	var topics []string
	changes, last := int64(-1), map[string]int64{} // ms, by topic
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-period.After(s.store.Config().RetentionPeriod):
		}
		if now := s.store.Topics.Changes(); now != changes {
			topics, changes = s.compactedTopics(), now
			maps.DeleteFunc(last, func(name string, _ int64) bool { _, found := slices.BinarySearch(topics, name); return !found })
		}
		if !s.store.Shard.Leads() || s.store.Shard.Paused() {
			continue
		}
		for _, name := range topics {
			now, pause := s.store.Now(), min(s.store.Config().CompactionLag/8, max(s.timesOf(name).Lag/8, compactionPause))
			if last[name] = min(last[name], now); now-last[name] < pause.Milliseconds() { // the clock may be set back
				continue
			}
			last[name] = now
			if err := s.CompactTopic(ctx, name); err != nil && ctx.Err() == nil {
				s.store.Log.Warn("a topic cannot be compacted yet", "topic", name, "error", err)
			}
		}
	}
}

func (s *Service) timesOf(topic string) CompactionTimes {
	t, _ := s.store.Topic(topic)
	times, _ := ParseCompactionTimes(t.Attributes, s.store.Config().CompactionLag) // they were checked when they were set
	return times
}

func (s *Service) compactedTopics() (list []string) {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	for name := range s.store.Topics.Names() {
		if s.store.Topics.Get([]byte(name)).Compacted() {
			list = append(list, name)
		}
	}
	slices.Sort(list)
	return list
}

// CompactTopic compacts those queues of a topic that have enough new messages, or tombstones whose time is over.
func (s *Service) CompactTopic(ctx context.Context, name string) error {
	ages, times := s.store.Ages.Look(), s.timesOf(name)
	for id := int32(0); ; id++ {
		w, ok := s.store.Window(name, id)
		if !ok || !w.Queue.Topic().Compactable() { // the log has yet to say so
			return nil
		}
		c := compaction{Window: w, service: s, command: entry.Compact{Topic: name, Queue: id}}
		end, due, err := c.plan(&ages, times)
		if err == nil && due {
			err = c.run(ctx, end)
		}
		if err != nil {
			return err
		}
	}
}

// compaction is one run over a queue.
type compaction struct {
	store.Window
	service *Service
	command entry.Compact
	left    int64
	gone    int
	keys    map[keyHash]message.QueueOffset // the newest message of each key, of those that are new

	expired              message.QueueOffset // tombstones before this offset have expired
	startsTombstoneTimer bool                // no other tombstones wait, so the time of those that stay begins with this run
	tombstones           message.QueueOffset // behind the last one that stays
}

// plan finds the end of a run, and reports whether the run is worth its reads.
func (c *compaction) plan(ages *clock.Moment, times CompactionTimes) (end message.QueueOffset, due bool, err error) {
	c.service.store.Shard.RLock()
	before, left := c.Queue.CompactedTo()
	waiting, stable := c.Queue.Tombstones(), c.Queue.StableEnd()
	c.service.store.Shard.RUnlock()
	c.command.Before, c.startsTombstoneTimer = max(before, c.Low), waiting.Before == 0
	if end, err = c.Young(ages, times.Lag); err != nil {
		return 0, false, err
	}
	end = max(min(end, stable), c.command.Before)
	fresh := int64(end - c.command.Before)
	due = fresh > 0 && (left <= smallQueueMessages || fresh >= left/2)
	if age := time.Duration(ages.Of(waiting.Position, waiting.Time)) * time.Millisecond; !c.startsTombstoneTimer && age > times.Tombstone {
		c.expired, c.startsTombstoneTimer = waiting.Before, true
		due = due || left <= smallQueueMessages || age > DeletionTime
	}
	if !due && fresh > 0 && times.MaxLag != entry.Forever {
		var young message.QueueOffset
		young, err = c.Young(ages, times.MaxLag)
		due = young > c.command.Before
	}
	return end, due, err
}

// keyHash identifies the KEYS of a message by a SHA-256 prefix that is long enough to rule out collisions.
type keyHash [16]byte

func (c *compaction) run(ctx context.Context, end message.QueueOffset) error {
	before := c.command.Before
	c.keys = map[keyHash]message.QueueOffset{}
	err := c.each(ctx, before, end, func(e *queue.Entry, r *message.Record) (more bool, err error) {
		if k, ok := keysOf(r); ok && !c.Queue.Isolation().IsAborted(e.Offset) {
			c.keys[k] = e.Offset
		}
		if len(c.keys) == compactionKeys {
			end = e.Offset + 1
		}
		return e.Offset+1 < end, nil
	})
	if err != nil {
		return err
	}
	err = c.each(ctx, c.Low, end, func(e *queue.Entry, r *message.Record) (more bool, err error) {
		k, ok := keysOf(r)
		newest, again := c.keys[k]
		if ok && (again && newest > e.Offset || deletesKey(r) && e.Offset < c.expired) || c.Queue.Isolation().IsAborted(e.Offset) {
			c.command.Gone = append(c.command.Gone, entry.Superseded{Offset: e.Offset, Position: e.Position})
			if len(c.command.Gone) == compactionBatch {
				err = c.commit(ctx)
			}
		} else {
			c.left++
			if ok && deletesKey(r) {
				c.tombstones = e.Offset + 1
			}
		}
		return err == nil, err
	})
	if err != nil {
		return err
	}
	c.command.Before, c.command.Marks, c.command.Tombstones = end, c.startsTombstoneTimer, c.tombstones
	if err := c.commit(ctx); err != nil {
		return err
	}
	if c.gone > 0 {
		c.service.store.Shard.CheckpointNow() // until then they can be read
	}
	c.service.store.Log.Info("queue compacted", "topic", c.command.Topic, "queue", c.command.Queue, "up_to", int64(end), "gone", c.gone, "left", c.left)
	return nil
}

// commit removes the superseded messages that were found. Topic changes are blocked until the entry is folded, because a topic that was
// deleted and created again would have other messages at these offsets.
func (c *compaction) commit(ctx context.Context) error {
	c.service.registry.Changing.Lock()
	defer c.service.registry.Changing.Unlock()
	if w, ok := c.service.store.Window(c.command.Topic, c.command.Queue); !ok || w.Queue != c.Queue {
		return refusal.New(refusal.TopicNotFound, "topic %s was deleted meanwhile", c.command.Topic)
	}
	c.command.Left = c.left
	if err := c.service.store.Do(ctx, &c.command); err != nil {
		return err
	}
	c.gone += len(c.command.Gone)
	c.command.Gone = c.command.Gone[:0]
	return nil
}

// each reads the messages between two offsets, one after the other, within the budget of reads from the disk.
func (c *compaction) each(ctx context.Context, from, to message.QueueOffset, f func(*queue.Entry, *message.Record) (more bool, err error)) error {
	var buffer [256]queue.Entry
	var raw []byte
	for from < to {
		found, err := c.service.store.RawEntries(c.Queue, from, buffer[:])
		if err != nil || len(found) == 0 {
			return err
		}
		n, bytes := 0, 0
		for n < len(found) && (n == 0 || bytes+int(found[n].Size) <= compactionRead) {
			bytes += int(found[n].Size)
			n++
		}
		raw, err = c.service.store.AppendRecords(raw[:0], found[:n], false)
		for ; errors.Is(err, commitlog.ErrDamaged) && n > 1; raw, err = c.service.store.AppendRecords(raw[:0], found[:n], false) {
			n /= 2
		}
		if errors.Is(err, commitlog.ErrDamaged) { // nobody can tell its key: it stays
			from = found[0].Offset + 1
			continue
		}
		if err != nil {
			return err
		}
		if err := c.service.store.AwaitServerPermit(ctx); err != nil {
			return err
		}
		rest := raw
		for i := range found[:n] {
			var r message.Record
			size, err := r.Parse(rest)
			if err != nil || found[i].Offset >= to {
				return err
			}
			rest = rest[size:]
			if more, err := f(&found[i], &r); err != nil || !more {
				return err
			}
		}
		from = found[n-1].Offset + 1
	}
	return nil
}

// PropertyEmpty marks a message whose body is empty and not absent, so that it does not delete its key.
const PropertyEmpty = "METAQ_EMPTY"

func deletesKey(r *message.Record) bool {
	if len(overflow.Whole(r).Body) > 0 {
		return false
	}
	_, empty := message.Property(r.Properties, PropertyEmpty)
	return !empty
}

// keysOf returns the hash of a message's compaction key. A message without a key is never compacted: the broker itself sent it, or it
// predates the policy.
func keysOf(r *message.Record) (k keyHash, ok bool) {
	keys, ok := message.Property(r.Properties, message.PropertyKeys)
	if ok {
		sum := sha256.Sum256(keys)
		copy(k[:], sum[:])
	}
	return k, ok
}
