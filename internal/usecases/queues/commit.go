package queues

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
)

// partKey names what can share one entry of the log: the copies that are stored at one shard with the rights of one user.
type partKey struct {
	shard, user, key string
	granted, delayed bool // such copies have a right of their own
}

// part is the share of a transaction that is stored whole or not at all.
type part struct {
	partKey
	sender       *broker.Identity // nil: the client
	copies       []*routedCopy
	acknowledged []*Delivery
}

// Commit stores messages and acknowledges deliveries. What is at one shard, and needs only the client's own rights, is stored whole or not
// at all if it fits into one entry of the log. After an error, no delivery is acknowledged unless all messages are stored. ErrFull says that
// the rest has succeeded.
func (p *Publisher) Commit(messages []Routed, acknowledged []*Delivery) error {
	p.Wait()
	var copies []*routedCopy
	for _, m := range messages {
		if m.err != nil {
			return m.err
		}
		copies = append(copies, m.copies...)
	}
	s := p.router.s
	copies = slices.DeleteFunc(copies, func(c *routedCopy) bool { return c.to.queue != nil && !s.exists(c.to.queue) })
	if i := slices.IndexFunc(copies, func(c *routedCopy) bool { return c.Err != nil }); i >= 0 {
		return copies[i].Err
	}
	var full error
	for _, c := range copies {
		if c.isBounded() {
			defer p.finishBounded(c)
			if c.Err = p.reserve(c); c.Err != nil && !errors.Is(c.Err, ErrFull) {
				return c.Err
			}
			full = cmp.Or(full, c.Err)
		}
	}
	parts, later := p.divide(copies, acknowledged)
	for _, one := range parts {
		if err := p.commitPart(one); err != nil {
			return err
		}
	}
	return cmp.Or(p.client.Settle(p.ctx, Acknowledge, later), full)
}

// divide returns the parts of a transaction. Only the last one has acknowledgements, and the others are returned as later.
func (p *Publisher) divide(copies []*routedCopy, acknowledged []*Delivery) (parts []*part, later []*Delivery) {
	own, last := &p.client.caller.Identity, &part{}
	if len(acknowledged) > 0 {
		last.partKey = partKey{shard: string(acknowledged[0].receipt.Broker), user: own.User, key: own.Key}
	}
	for _, d := range acknowledged {
		if string(d.receipt.Broker) == last.shard && p.router.s.exists(d.Queue) {
			last.acknowledged = append(last.acknowledged, d)
		} else {
			later = append(later, d)
		}
	}
	byKey := map[partKey]*part{}
	if len(last.acknowledged) > 0 {
		byKey[last.partKey] = last
	}
	for _, c := range copies {
		sender := c.Sender
		if sender != nil && sender.Granted && sender.User == "" && own.User == "" && !c.withheld { // an anonymous client may send anywhere, or nowhere
			sender = nil
		}
		id := cmp.Or(sender, own)
		key := partKey{c.To.Shard, id.User, id.Key, id.Granted, c.delayed}
		if byKey[key] == nil {
			byKey[key] = &part{partKey: key, sender: sender}
			parts = append(parts, byKey[key])
		}
		if c.Err == nil {
			byKey[key].copies = append(byKey[key].copies, c)
		}
	}
	return append(parts, last), later
}

func (p *Publisher) commitPart(one *part) error {
	s, session := p.router.s, p.session
	work := branches.Work{XID: fmt.Sprintf("0:%x:", rand.Text()), Receipts: receiptsOf(one.acknowledged)}
	var outgoing []*gateway.Outgoing
	for _, c := range one.copies {
		c.request.QueueID = c.To.ID
		work.Messages, outgoing = append(work.Messages, &c.request), append(outgoing, &c.Outgoing)
	}
	if len(work.Receipts) > 0 {
		session = p.client.session()
	} else if one.sender != nil {
		session = s.opts.Gateway.Open(*one.sender, nil)
	}
	atomic := len(work.Messages) > 1 || len(work.Messages) == 1 && len(work.Receipts) > 0 // else an ordinary request is whole too
	if atomic {
		err := session.CommitOnePhase(p.ctx, one.shard, &work)
		if atomic = err == nil; !atomic && refusal.Of(err).Setting != "ring-bytes" {
			return err
		}
	}
	if !atomic {
		p.session.SendAll(p.ctx, outgoing)
	}
	var first error
	for _, c := range one.copies {
		first = cmp.Or(first, c.finish(s))
	}
	if atomic {
		session.StopRenewing(work.Receipts...)
	} else if first == nil {
		first = p.client.Settle(p.ctx, Acknowledge, one.acknowledged)
	}
	return first
}
