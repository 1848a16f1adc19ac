package popping

import (
	"context"
	"math/bits"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Renewed marks a receipt whose lease the server renews, so its invisible time does not tell when it ends.
const Renewed Flags = 4

// AttributePrefetch is the attribute of a group that says how many messages of a topic and shard may wait at a push consumer.
const AttributePrefetch = "push.prefetch"

// offset returns the offset of the receipt's first message.
func (r *Receipt) offset() message.QueueOffset {
	return r.Base + message.QueueOffset(bits.TrailingZeros64(r.Bits))
}

// Renew extends the leases of messages to so many ms from now, in one entry. Each receipt names one message. The result tells for each receipt
// whether its lease was still running and unchanged by the client.
func (s *Service) Renew(ctx context.Context, receipts []Receipt, invisible int64) (running []bool, err error) {
	running = make([]bool, len(receipts))
	var commands []entry.Command
	byTopic := map[[2]string]*entry.RenewPops{}
	until := s.store.Now() + min(invisible, maxInvisible)
	s.eachLease(receipts, func(i int, group, topic string) {
		r := &receipts[i]
		if running[i] = s.pops.Renewable(r.Group, []byte(topic), r.Queue, r.offset(), r.Time); !running[i] {
			return
		}
		c := byTopic[[2]string{group, topic}]
		if c == nil {
			c = &entry.RenewPops{Group: group, Topic: topic, Until: until}
			byTopic[[2]string{group, topic}], commands = c, append(commands, c)
		}
		c.Items = append(c.Items, entry.Acked{Queue: r.Queue, Time: r.Time, Base: r.offset(), Bits: 1})
	})
	if err := s.store.Do(ctx, commands...); err != nil {
		return nil, err
	}
	for _, c := range byTopic {
		s.meters.Stats.PopRenewals.Add(int64(len(c.Items)))
	}
	return running, nil
}

// LastSettled returns the index of the last receipt whose lease [Service.Renew] would not extend, or -1.
func (s *Service) LastSettled(receipts []Receipt) int {
	tx := s.store.Begin()
	defer tx.Unlock()
	p := &Pass{Service: s, tx: tx}
	for i := len(receipts) - 1; i >= 0; i-- {
		r := &receipts[i]
		if d, _, err := p.receipts(r); err != nil || !s.pops.Renewable(r.Group, d.Name, r.Queue, r.offset(), r.Time) {
			return i
		}
	}
	return -1
}

// Reread returns the record of each receipt's message, or nil where [Service.Renew] would not extend its lease.
func (s *Service) Reread(receipts []Receipt) ([]*message.Record, error) {
	locations := map[int]entry.Location{}
	s.eachLease(receipts, func(i int, _, topic string) {
		r := &receipts[i]
		if e, ok := s.pops.Leased(r.Group, []byte(topic), r.Queue, r.offset(), r.Time); ok && s.pops.Renewable(r.Group, []byte(topic), r.Queue, r.offset(), r.Time) {
			locations[i] = e.Place
		}
	})
	records := make([]*message.Record, len(receipts))
	for i, at := range locations {
		rec, err := s.store.VerifiedRecord(queue.Entry{Position: at.Position, Size: at.Size})
		if err != nil {
			return nil, err
		}
		records[i] = &rec
	}
	return records, nil
}

// eachLease calls f, under the state lock, with the group and the topic or retry topic of each receipt. It skips receipts whose names do not exist.
func (s *Service) eachLease(receipts []Receipt, f func(i int, group, topic string)) {
	tx := s.store.Begin()
	defer tx.Unlock()
	p := &Pass{Service: s, tx: tx}
	for i := range receipts {
		if d, group, err := p.receipts(&receipts[i]); err == nil {
			f(i, group, d.Config.Name)
		}
	}
}
