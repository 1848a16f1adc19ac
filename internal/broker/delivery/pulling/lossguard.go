package pulling

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// lossGuard keeps consumers from skipping messages after the shard has lost its newest ones (a power cut with durability async). The lost
// offsets are given to new messages, and a consumer that stayed up would continue after them. The guard is nil if nothing can have been
// lost.
//
// An offset beyond the end that a queue had at the restart is credible if an answer since then has led the consumer there, or if the
// consumer has been led anywhere in the queue and now seeks. Otherwise the offset predates the loss: the consumer is sent back once, to
// that end or to an earlier offset that it has committed, and its commits count only up to the end.
//
// The broker may restart again before a consumer is back. The ends are therefore kept on the disk for a while, and still apply after the
// next start unless the consumer's group has committed more. A replicated shard records the loss in its log: see takeover.go.
type lossGuard struct {
	ends    map[*queue.Queue]message.QueueOffset // the queues' ends at the start, unless 0; never changes; nil on a replicated shard
	earlier map[*queue.Queue]message.QueueOffset // the ends at an earlier start; nil if that lost nothing, or long ago
	lapsed  atomic.Bool                          // comeBackTime has passed on a single server, whose guard stays

	mu      sync.RWMutex // guards the following maps, but not their values
	readers map[readerID]*reader
	told    map[toldOffset]struct{}
}

// readerID identifies a client that consumes a queue for a group. An empty client stands for the group, and for clients without a
// heartbeat.
type readerID struct {
	groupQueue
	client string
}

// reader records how far answers have led a consumer in a queue since a loss.
type reader struct {
	to    atomic.Int64
	group *reader                  // nil: it is the group's own
	back  atomic.Pointer[sentBack] // nil: it was not sent back, or has gone on since

	unnamed atomic.Int64 // of the group's own: where a client was led last that had not said who it is
}

// sentBack records that a consumer was sent back: from which offset, and over which connection.
type sentBack struct {
	from message.QueueOffset
	over *clients.Client
}

// toldOffset is an offset that a client has been told in answer to a query.
type toldOffset struct {
	client, topic string
	queue         int32
	offset        message.QueueOffset
}

// Bounds of the memory. Beyond maxReaders nobody else is sent back; beyond maxTold, answers are forgotten that have not been followed.
const (
	maxReaders = 1 << 18
	maxTold    = 1 << 16
)

func newLossGuard() *lossGuard {
	return &lossGuard{ends: map[*queue.Queue]message.QueueOffset{}, readers: map[readerID]*reader{}, told: map[toldOffset]struct{}{}}
}

// detectLoss finds out whether clients may know offsets that the log has lost, and in that case records the ends of the queues.
func (s *Service) detectLoss() {
	lost, err := shard.Ahead(s.folder)
	if err != nil {
		s.store.Log.Warn("it cannot be noted that the broker runs with durability async: after a power cut, consumers that stay up may pass over new messages", "error", err)
	}
	kept := shard.ReadEnds(s.folder)
	if !lost && kept == nil {
		return
	}
	if s.store.Replicated() { // elections decide whether a replica's unclean stop has lost anything
		if sh := s.store.Shard; sh.FirstStartAsReplica() && sh.Log().Tail() > 0 {
			s.unclean = &uncleanStop{tail: sh.Log().Tail(), ends: kept}
		}
		return
	}
	k := newLossGuard()
	if kept != nil {
		k.earlier = map[*queue.Queue]message.QueueOffset{}
	}
	ends := shard.Ends{}
	s.store.Queues.Each(func(topic string, q *queue.Queue) {
		if q.End() == 0 {
			return
		}
		if ends[topic] == nil {
			ends[topic] = map[int32]message.QueueOffset{}
		}
		k.ends[q], ends[topic][q.ID()] = q.End(), q.End()
		if kept != nil {
			k.earlier[q] = kept[topic][q.ID()]
		}
	})
	s.guard.Store(k)
	if kept == nil {
		if err := shard.WriteEnds(s.folder, ends); err != nil {
			s.store.Log.Warn("where the queues end cannot be noted: if the broker starts again before its consumers are back, they may pass over new messages", "error", err)
		}
	}
	if !lost {
		return
	}
	s.store.Log.Warn("the broker ran with durability async and did not stop in order: if the machine did not either, messages are lost that were acknowledged right "+
		"before; all others are safe, and consumers that had read further are sent back to where the queues end now; with durability=sync none are lost",
		"sync_interval", s.folder.SyncInterval)
}

// comeBackTime is how long after a loss the broker expects consumers that know offsets of the lost messages.
const comeBackTime = entry.LossMinutes * time.Minute

// expireLossGuard removes the recorded ends from the disk after comeBackTime.
func (s *Service) expireLossGuard(ctx context.Context) error {
	if s.store.Replicated() {
		s.expireLosses(ctx)
		return nil
	}
	for s.guard.Load() != nil {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(comeBackTime):
		}
		s.guard.Load().lapsed.Store(true)
		if shard.RemoveEnds(s.folder) == nil {
			break
		}
	}
	return nil
}

// clampOffsetsToEnds lowers the committed offsets that lie beyond the end of their queue, because the log has lost messages but kept later
// commits. Otherwise the groups would skip the next messages.
func (s *Service) clampOffsetsToEnds(ctx context.Context) {
	var commands []entry.Command
	s.store.Shard.RLock()
	for _, group := range s.store.Offsets.Groups() {
		for _, topic := range s.store.Offsets.TopicsOf(group) {
			d, t := s.store.Queues.Topic([]byte(topic)), s.store.Offsets.Of([]byte(group), []byte(topic))
			if d == nil {
				continue
			}
			for i, q := range d.Queues[:min(len(d.Queues), int(t.Queues()))] {
				if id := int32(i); t.At(id) > q.End() {
					s.store.Log.Warn("a group had consumed messages that are lost; it goes on with the next ones", "group", group, "topic", topic, "queue", id, "was", int64(t.At(id)), "offset", int64(q.End()))
					commands = append(commands, &entry.ResetOffsets{
						Group: group, Topic: topic, Items: []entry.QueueAt{{Queue: id, Offset: q.End()}}, Pending: t.Pending(id), Actor: entry.ActorStart,
					})
				}
			}
		}
	}
	s.store.Shard.RUnlock()
	if commands == nil {
		return
	}
	if err := s.store.Do(ctx, commands...); err != nil {
		s.store.Log.Warn("the offsets of these groups could not be stored: the next start tries it again; until then they may pass over new messages", "error", err)
	}
}

// RecordCleanStop records a clean shutdown, so that the next start need not guard against lost messages.
func (s *Service) RecordCleanStop() {
	if err := shard.Settle(s.folder); err != nil {
		s.store.Log.Warn("it cannot be noted that the broker has stopped in order; the next start takes it for a crash, which does no harm", "error", err)
	}
}

// recent reports whether consumers that know offsets of lost messages are still expected.
func (k *lossGuard) recent() bool { return k != nil && !k.lapsed.Load() }

// end returns the offset up to which a queue is unaffected by the loss, for a group whose committed offset is at.
func (k *lossGuard) end(q *queue.Queue, at message.QueueOffset) message.QueueOffset {
	if k.ends == nil {
		return max(k.earlier[q], at, q.Min())
	}
	end := k.ends[q]
	if k.earlier != nil {
		end = min(end, max(k.earlier[q], at))
	}
	return max(end, q.Min())
}

// find returns the state of a consumer, or nil if no answer has led it anywhere yet.
func (k *lossGuard) find(o groupQueue, client *clients.Client) *reader {
	if k == nil {
		return nil
	}
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.readers[readerID{o, client.Name()}]
}

// track begins to track a consumer's position.
func (k *lossGuard) track(q *pull, client *clients.Client) *reader {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.readers) >= maxReaders {
		return nil
	}
	id := readerID{q.key(), ""}
	group := k.readers[id]
	if group == nil {
		group = &reader{}
		k.readers[id] = group
	}
	if client == nil {
		return group
	}
	r := &reader{group: group}
	id.client = client.ID
	k.readers[id] = r
	return r
}

// setNext records the offset at which an answer tells the consumer to continue.
func (r *reader) setNext(to message.QueueOffset) {
	if r != nil && r.group == nil {
		r.unnamed.Store(int64(to))
	}
	for ; r != nil; r = r.group {
		for at := r.to.Load(); at < int64(to) && !r.to.CompareAndSwap(at, int64(to)); at = r.to.Load() {
		}
	}
}

// continues reports whether a consumer asks for the offset to which it was led before its first heartbeat.
func (r *reader) continues(off message.QueueOffset) bool {
	return r.group != nil && r.group.unnamed.Load() == int64(off)
}

// sendBack redirects a pull whose offset predates the loss.
func (p *Pass) sendBack(r *Request, q *pull, at message.QueueOffset) (res Result, back bool) {
	k := p.guard.Load()
	if k == nil {
		return res, false
	}
	if c := q.role.Consumer; c != nil && c.Model == clients.Broadcasting && q.member == "" {
		at = offset.None // the group's offset is another member's progress
	} else if at == offset.None {
		at = p.firsts.find(groupQueue{cmp.Or(q.member, q.role.Name), q.dest.Config.Name, r.QueueID})
	}
	end := k.end(q.Queue, at)
	if q.reader == nil {
		q.reader = k.track(q, r.Client)
		back = q.reader != nil && r.Offset > end && !q.reader.continues(r.Offset) && !k.answered(r.Topic, r.QueueID, r.Offset, r.Client)
	} else if last := q.reader.back.Load(); last != nil { // asked over a new connection, the answer was lost with the old one
		back = r.Offset == last.from && r.Client != last.over
		q.reader.back.Store(nil)
	}
	if !back {
		return res, false
	}
	q.reader.back.Store(&sentBack{r.Offset, r.Client})
	// After a reset a consumer drops what it has fetched, so it has to go on at what it has consumed. If that is unknown, another status lets it
	// keep those messages. Its first pull may arrive before the heartbeat that tells its role.
	consumed := max(r.Commit, at)
	if consumed < 0 {
		res = p.redirect(q, end)
		res.Status = NoMatchedMessage
		return res, true
	}
	res = p.redirect(q, max(min(end, consumed), q.Queue.Min()))
	q.soften(&res)
	return res, true
}

// credible returns how far a client can really have consumed a queue if it commits off, in a group whose committed offset is at.
func (k *lossGuard) credible(o groupQueue, q *queue.Queue, client *clients.Client, off, at message.QueueOffset) message.QueueOffset {
	if k == nil || off <= k.end(q, at) || k.answered([]byte(o.topic), q.ID(), off, client) {
		return off
	}
	led := k.end(q, at)
	if r := k.find(o, client); r != nil {
		led = max(led, message.QueueOffset(r.to.Load()))
	}
	return min(off, led)
}

// recordAnswer records that a client was told an offset of a queue in answer to a query.
func (k *lossGuard) recordAnswer(topic []byte, queue int32, off message.QueueOffset, client *clients.Client) {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.told) >= maxTold {
		clear(k.told)
	}
	k.told[toldOffset{client.Name(), string(topic), queue, off}] = struct{}{}
}

func (k *lossGuard) answered(topic []byte, queue int32, off message.QueueOffset, client *clients.Client) bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	_, ok := k.told[toldOffset{client.Name(), string(topic), queue, off}]
	return ok
}

// Answered records that a client was told an offset of a queue outside a pass, so that the client may pull from that offset.
func (s *Service) Answered(topic []byte, queue int32, off message.QueueOffset, client *clients.Client) {
	s.guard.Load().recordAnswer(topic, queue, off, client)
}
