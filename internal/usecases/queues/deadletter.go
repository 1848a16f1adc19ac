package queues

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
)

// Reason says why a message has left its queue without an acknowledgement.
type Reason string

// The reasons, as RabbitMQ names them.
const (
	Rejected      Reason = "rejected"
	Expired       Reason = "expired"
	Surplus       Reason = "maxlen"
	DeliveryLimit Reason = "delivery_limit"
)

// maxDeaths bounds the history of a message. The oldest death stays.
const maxDeaths = 64

// Death records that a message has left one queue for one reason. The other fields are those of the first time. Part of the on-disk format.
type Death struct {
	Queue      string   `json:"queue"`
	Reason     Reason   `json:"reason"`
	Count      int64    `json:"count"`
	Time       int64    `json:"time"` // ms
	Exchange   string   `json:"exchange"`
	RoutingKey string   `json:"routing_key"`
	OpenKeys   []string `json:"open_keys,omitempty"`  // see [Message]
	Expiration *int64   `json:"expiration,omitempty"` // ms, which the message had
	First      bool     `json:"first,omitempty"`      // no death was earlier
}

func parseDeaths(text []byte) (deaths []Death) {
	if json.Unmarshal(text, &deaths) != nil || len(deaths) > maxDeaths {
		return nil
	}
	return deaths
}

// dead returns the message that is published for a delivery which leaves its queue.
func (d *Delivery) dead(reason Reason, now int64) *Message {
	m, to := d.Message, d.Queue.Settings.DeadLetters
	death := Death{d.Queue.Name, reason, 0, now, m.Exchange, m.RoutingKey, m.FurtherKeys[:m.OpenKeys], m.Expiration, len(m.Deaths) == 0}
	earlier := slices.Clone(m.Deaths)
	if i := slices.IndexFunc(earlier, func(e Death) bool { return e.Queue == death.Queue && e.Reason == reason }); i >= 0 {
		death = earlier[i]
		earlier = slices.Delete(earlier, i, i+1)
	} else if len(earlier) == maxDeaths {
		earlier = slices.Delete(earlier, maxDeaths-2, maxDeaths-1)
	}
	death.Count++
	m.Deaths, m.Expiration, m.Properties = slices.Insert(earlier, 0, death), nil, withoutServerProperties(m.Properties)
	m.Exchange = to.Exchange
	if to.RoutingKey != nil {
		m.RoutingKey, m.FurtherKeys, m.OpenKeys, m.sealedKeys = *to.RoutingKey, nil, 0, ""
	}
	return &m
}

// wouldCycle reports whether a message has left a queue before, and no consumer has rejected it since.
func (m *Message) wouldCycle(q *Queue) bool {
	for _, d := range m.Deaths {
		if d.Reason == Rejected || d.Queue == q.Name {
			return d.Reason != Rejected
		}
	}
	return false
}

// discarded is a leased message that leaves its queue.
type discarded struct {
	*Delivery
	reason Reason
}

// discard publishes the dead letters of messages of one queue, and acknowledges the messages. If a dead letter is refused for good, the
// message becomes a dead letter of the queue's group. discard returns the messages for which it has to be repeated, and why.
func (s *Service) discard(ctx context.Context, session *gateway.Session, list []discarded) (left []discarded, failure error) {
	var done []discarded
	for i, err := range s.publishDead(ctx, list) {
		d := list[i]
		if err == nil {
			done = append(done, d)
			continue
		}
		if !IsTemporary(err) && ctx.Err() == nil {
			s.opts.Log.Warn("a message cannot go to its dead-letter exchange, and becomes a dead letter of the group", "queue", d.Queue.Name, "error", err)
			err = session.DeadLetter(ctx, d.receipt)
		}
		if err != nil {
			left, failure = append(left, d), err
		}
	}
	if err := session.Ack(ctx, receiptsOf(done)...); err != nil {
		return append(left, done...), err
	}
	return left, failure
}

// publishDead returns the result of each message. A message without a route has succeeded.
func (s *Service) publishDead(ctx context.Context, list []discarded) []error {
	errs := make([]error, len(list))
	if len(list) == 0 || list[0].Queue.Settings.DeadLetters == nil {
		return errs
	}
	q := list[0].Queue
	id := s.opts.Graph.Granted(&q.Creator)
	r := router{s: s, host: q.Host, caller: &broker.Caller{Identity: id}}
	copies := make([][]*routedCopy, len(list))
	var outgoing []*gateway.Outgoing
	stale := s.opts.AwaitCurrent(ctx)
	for i, d := range list {
		m := d.dead(d.reason, s.now())
		m.FurtherKeys = slices.Concat(m.FurtherKeys, s.opts.Graph.Unseal(m.sealedKeys))
		var err error
		if copies[i], err = r.copies(m, false); !refusal.Is(err, refusal.NotFound) {
			errs[i] = err
		}
		if !mayUse(len(copies[i]) > 0, stale) {
			copies[i], errs[i] = nil, stale
		}
		copies[i] = slices.DeleteFunc(copies[i], func(c *routedCopy) bool { return c.to.queue != nil && m.wouldCycle(c.to.queue) })
		for _, c := range copies[i] {
			if c.Err == nil && m.Exchange == "" {
				c.Err = s.checkNamedDestination(q, string(c.to.topic))
			}
			if c.Err == nil {
				outgoing = append(outgoing, &c.Outgoing)
			}
		}
	}
	s.opts.Gateway.Open(id, nil).SendAll(ctx, outgoing)
	for i := range copies {
		for _, c := range copies[i] {
			errs[i] = cmp.Or(errs[i], c.finish(s))
		}
	}
	return errs
}

// IsTemporary reports whether a request that has failed may succeed if it is repeated.
func IsTemporary(err error) bool {
	return refusal.NotExecuted(err) || refusal.OutcomeUnknown(err) || refusal.Is(err, refusal.Busy, refusal.Unavailable, refusal.NotLeading, refusal.Throttled)
}
