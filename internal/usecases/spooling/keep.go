package spooling

import (
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/spool"
)

const (
	// maxQueued bounds the bytes of the sends that wait for the disk.
	maxQueued = 64 << 20
	// frameBytes is the size at which a write takes no further send.
	frameBytes = 1 << 20
	// reserveShare divides the spool's limit into equal parts. The last part is reserved for topics that use less than one part.
	reserveShare = 10
)

var errBehind = refusal.New(refusal.Busy, "[OVERLOAD]system busy: this node reaches no leader, and its disk is behind with the spool")

// send is a request on its way to the disk.
type send struct {
	shard   string
	caller  *broker.Caller
	request *sending.Request
	done    func(*sending.Sent, error)
}

func (s *send) size() int { return len(s.request.Body) + len(s.request.Properties) + 512 }

// Keep implements [spooled.Keeper].
func (s *Service) Keep(shard string, c *broker.Caller, r *sending.Request, done func(*sending.Sent, error)) {
	if err := s.enqueue(send{shard, c, r, done}); err != nil {
		done(nil, err)
		return
	}
	s.signal()
}

func (s *Service) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *Service) enqueue(one send) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stopped:
		return refusal.ErrNoLeader
	case s.queued > maxQueued:
		s.totals.Rejected++
		return errBehind
	}
	s.queue, s.queued = append(s.queue, one), s.queued+one.size()
	return nil
}

// take empties the queue.
func (s *Service) take(last bool) (sends []send) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sends, s.queue, s.stopped = s.queue, nil, last
	return sends
}

// frame is the sends of one write.
type frame struct {
	sends   []send
	answers []sending.Sent
	items   []spool.Item
	bytes   int64
}

// errRemoved keeps sends out of a spool that the removal of its node has found empty, and that nobody will deliver.
var errRemoved = &refusal.Error{
	Reason: refusal.Unavailable, Detail: refusal.NoLeader, Next: "try another node",
	Text: "this node reaches no leader, and is no member of the cluster. Nothing was stored",
}

// write spools and answers sends. Those of one shard share a sync.
func (s *Service) write(sends []send) {
	if len(sends) > 0 && s.opts.IsMember != nil && !s.opts.IsMember() {
		for _, one := range sends {
			s.answer(one, nil, errRemoved)
		}
		return
	}
	var shards []string
	byShard := map[string][]send{}
	for _, one := range sends {
		if byShard[one.shard] == nil {
			shards = append(shards, one.shard)
		}
		byShard[one.shard] = append(byShard[one.shard], one)
	}
	for _, shard := range shards {
		f := new(frame)
		for _, one := range byShard[shard] {
			if err := s.add(f, one); err != nil {
				s.answer(one, nil, err)
			} else if f.bytes >= frameBytes {
				s.flush(shard, f)
			}
		}
		s.flush(shard, f)
	}
}

// add checks a send, and puts its messages into a frame.
func (s *Service) add(f *frame, one send) error {
	accepted, err := s.catalog.Spooled.Accept(one.caller, one.request, one.shard)
	if err != nil {
		return err
	}
	topic, items, bytes := string(one.request.Topic), f.items, f.bytes
	for _, m := range accepted.Messages {
		item := spool.Item{Owner: topic, Data: m}
		items, bytes = append(items, item), bytes+item.Size()
	}
	if err := s.checkCapacity(topic, bytes); err != nil {
		return err
	}
	f.sends, f.answers, f.items, f.bytes = append(f.sends, one), append(f.answers, accepted.Sent), items, bytes
	return nil
}

// checkCapacity refuses bytes that would exceed the spool's limit. A reserve keeps one busy topic from shutting out the others.
func (s *Service) checkCapacity(topic string, more int64) error {
	limit := s.opts.Limit()
	all, own := s.opts.Spool.Usage(topic)
	if reserve := limit / reserveShare; all+more <= limit-reserve || all+more <= limit && own < reserve {
		return nil
	}
	return &refusal.Error{
		Reason: refusal.Unavailable, Detail: refusal.NoLeader, Setting: "spool-bytes", Next: "try another node, and see `metaq cluster status`",
		Text: fmt.Sprintf("this node reaches no leader, and its spool is full: it has %d bytes, %d of them for topic %s, and the limit is %s (spool-bytes). "+
			"Nothing was stored", all, own, topic, units.FormatSize(limit)),
	}
}

// flush writes a frame, answers its sends, and empties it.
func (s *Service) flush(shard string, f *frame) {
	if len(f.sends) == 0 {
		return
	}
	err := s.opts.Spool.Append(shard, time.Now(), f.items)
	switch {
	case err == nil:
		s.mu.Lock()
		s.totals.Kept += int64(len(f.items))
		s.mu.Unlock()
	case errors.Is(err, spool.ErrUncertain):
		err = &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.Unanswered, Text: "this node reaches no leader, and the message may be in its spool: " + err.Error()}
	default:
		err = &refusal.Error{
			Reason: refusal.Unavailable, Detail: refusal.NoLeader, Next: "try another node, and free or repair this node's disk",
			Text: fmt.Sprintf("this node reaches no leader, and its disk does not take the message: %v. Nothing was stored", err),
		}
	}
	for i, one := range f.sends {
		s.answer(one, &f.answers[i], err)
	}
	*f = frame{}
}

func (s *Service) answer(one send, sent *sending.Sent, err error) {
	s.mu.Lock()
	s.queued -= one.size()
	if err != nil {
		s.totals.Rejected++
	}
	s.mu.Unlock()
	one.done(sent, err)
}
