package manage

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/producertxn"
	"github.com/metaqio/metaq/message"
)

// PendingKind is a kind of data that removing queues or shortening retention could leave undelivered.
type PendingKind string

// The kinds of pending data.
const (
	PendingUnread      PendingKind = "unread"
	PendingLeased      PendingKind = "leased"
	PendingDelayed     PendingKind = "delayed"
	PendingHalf        PendingKind = "half"
	PendingDead        PendingKind = "dead"
	PendingKept        PendingKind = "kept"
	PendingExpired     PendingKind = "expired"
	PendingPartitions  PendingKind = "partitions"
	PendingWrites      PendingKind = "write-queues"
	PendingUnforwarded PendingKind = "unforwarded"
	PendingBinding     PendingKind = "binding"
)

// Pending is the amount of one kind of pending data on a shard.
type Pending struct {
	Kind    PendingKind `json:"kind" enum:"unread,leased,delayed,half,dead,kept,expired,partitions,write-queues,unforwarded,binding" doc:"Consuming does not finish kept messages: they are archived, retained, compacted or in lite topics. Expired ones are those of them that a shorter retention deletes."`
	Shard   string      `json:"shard"`
	Group   string      `json:"group,omitempty" doc:"Absent for unread messages if the topic has no group."`
	Binding string      `json:"binding,omitempty" cbor:",omitempty" doc:"That has not forwarded the messages, or would be removed with the topic."`
	Count   int64       `json:"count"`
	More    bool        `json:"more,omitempty" doc:"The count was stopped here."`
}

const (
	// maxCounted bounds the counts for which each message has to be read.
	maxCounted = 1000
	// dueSoon is how long before its time a delayed message counts for its queue. If that queue is gone by then, the message enters another.
	dueSoon = time.Minute
)

// shardCut describes what a change removes from a topic on one shard.
type shardCut struct {
	From   int32         // the first queue that is no longer read
	Whole  bool          // the shard loses the topic
	Older  time.Duration // if positive, only the messages above this age go
	Logged bool          // with Older: the topic ceases to outlive the log, so its retained messages go too
	// Unfinished, with Older, says that the topic ceases to keep its unconsumed messages, and that only those count.
	Unfinished bool `cbor:",omitempty"`
	// Bytes and QueueBytes, with Older, are the new limits of the topic's size; the messages beyond them go. 0: none.
	Bytes, QueueBytes int64 `cbor:",omitempty"`
}

type pendingRequest struct {
	Topic  string
	Cuts   map[string]shardCut // by shard
	Groups []string            // that consume the topic on any shard
	Quick  bool                // the kinds that are costly to count may be left out if another one is pending
}

var pendingOp = DefineRead("topic-pending", func(ctx context.Context, s Shard, r pendingRequest) ([]Pending, error) {
	if _, err := s.Fence(ctx); err != nil { // all sends that were acknowledged are in the views
		return nil, err
	}
	t, there := s.Topic(r.Topic)
	if writeBlock := s.Config().WriteBlock; !there || writeBlock.Covers(r.Topic) && !writeBlock.Removes() { // the source of an import still has the messages
		return nil, nil
	}
	p := pendingCount{Shard: s, topic: t, cut: r.Cuts[s.Name], groups: r.Groups}
	if p.cut.Older > 0 {
		err := p.countExpired(ctx)
		return p.list, err
	}
	if r.Quick {
		p.countStored()
		if len(p.list) > 0 {
			return p.list, nil
		}
	}
	// Timers and transactions become messages, so they are counted first.
	for _, count := range []func(context.Context) error{p.countHalves, p.countTimers, p.countDead} {
		if err := count(ctx); err != nil {
			return nil, err
		}
	}
	p.countStored()
	return p.list, nil
})

// pendingCount counts the pending data that a shardCut would remove.
type pendingCount struct {
	Shard
	topic  entry.Topic
	cut    shardCut
	groups []string
	list   []Pending
}

func (p *pendingCount) add(kind PendingKind, group string, count int64, more bool) {
	if count > 0 {
		p.list = append(p.list, Pending{Kind: kind, Shard: p.Name, Group: group, Count: count, More: more})
	}
}

func (p *pendingCount) countStored() {
	all := stored(slices.DeleteFunc(p.admin().Bounds(p.topic.Name), func(q admin.QueueStats) bool { return q.Queue < p.cut.From }))
	bindings := p.Bindings(p.topic.Name, p.cut.From)
	for i := range bindings {
		if b := &bindings[i]; b.Lag > 0 {
			p.list = append(p.list, Pending{Kind: PendingUnforwarded, Shard: p.Name, Binding: b.Name, Count: b.Lag})
		}
	}
	if p.topic.Compacted() || p.Config().Outlasts(entry.RetentionTime(p.topic.Attributes)) || sending.RequiredType(&p.topic) == sending.TypeLite {
		p.add(PendingKept, "", all, false)
	} else if len(p.groups)+len(bindings) == 0 {
		p.add(PendingUnread, "", all, false)
	}
	for _, group := range p.groups {
		backlog := slices.DeleteFunc(p.admin().Backlog(group, p.topic.Name), func(b admin.Backlog) bool { return b.Queue < p.cut.From })
		if p.cut.Whole {
			for _, retries := range []string{message.PopRetryTopic(group, p.topic.Name), message.PopRetryTopicV2(group, p.topic.Name)} {
				backlog = append(backlog, p.admin().Backlog(group, retries)...)
			}
		}
		var unread, leased int64
		for _, b := range backlog {
			unread, leased = unread+max(b.Messages-b.Given, 0), leased+min(b.Given, b.Messages)
		}
		p.add(PendingUnread, group, unread, false)
		p.add(PendingLeased, group, leased, false)
	}
}

func (p *pendingCount) countExpired(ctx context.Context) error {
	var n, totalBytes int64
	queues := p.admin().Bounds(p.topic.Name)
	if p.cut.Bytes > 0 {
		for _, q := range queues {
			totalBytes += p.admin().QueueBytes(p.topic.Name, q.Queue)
		}
	}
	for _, q := range queues {
		young, err := p.firstKept(ctx, q, totalBytes)
		if err != nil {
			return err
		}
		from := q.Min
		if p.cut.Unfinished {
			from = p.admin().FirstUnfinished(p.topic.Name, q.Queue)
		} else if p.topic.KeepsUnconsumed() {
			young = min(young, p.admin().FirstUnfinished(p.topic.Name, q.Queue))
		}
		n += int64(max(young-from, 0))
	}
	p.add(PendingExpired, "", n, false)
	return nil
}

// firstKept returns the offset from which the new retention keeps a queue. For a size it assumes that all queues have grown evenly.
func (p *pendingCount) firstKept(ctx context.Context, q admin.QueueStats, totalBytes int64) (message.QueueOffset, error) {
	if p.cut.Bytes > 0 || p.cut.QueueBytes > 0 {
		kept := min(shareWithin(p.cut.Bytes, totalBytes), shareWithin(p.cut.QueueBytes, p.admin().QueueBytes(p.topic.Name, q.Queue)))
		return q.Max - message.QueueOffset(kept*float64(q.Max-q.Min)), nil
	}
	young, err := p.admin().SearchOffset(ctx, p.topic.Name, q.Queue, max(p.admin().Now()-p.cut.Older.Milliseconds(), 0), false)
	if p.cut.Logged {
		young = max(young, p.admin().RetainedUntil(p.topic.Name, q.Queue))
	}
	return young, err
}

// shareWithin returns the fraction of some bytes that a limit allows. A limit of 0 is none.
func shareWithin(limit, bytes int64) float64 {
	if limit == 0 || bytes <= limit {
		return 1
	}
	return float64(limit) / float64(bytes)
}

func (p *pendingCount) countTimers(ctx context.Context) error {
	n, until := int64(0), int64(math.MaxInt64)
	if !p.cut.Whole {
		until = p.admin().Now() + dueSoon.Milliseconds()
	}
	more := true
	for q := (timers.Query{Topic: p.topic.Name, Limit: maxCounted}); more && n < maxCounted && ctx.Err() == nil; {
		l, err := p.admin().Timers(q)
		if err != nil {
			return err
		}
		for i := range l.Timers {
			if t := &l.Timers[i]; t.Due < until && (p.cut.Whole || t.QueueID >= p.cut.From) {
				n++
			}
		}
		q.From, more = l.Next, l.More && l.Next.Due < until
	}
	p.add(PendingDelayed, "", n, more)
	return context.Cause(ctx)
}

func (p *pendingCount) countHalves(ctx context.Context) error {
	n, more := int64(0), true
	for behind := message.Position(-1); more && n < maxCounted && ctx.Err() == nil; {
		l := p.admin().Transactions(behind, "", maxCounted)
		for i := range l.Transactions {
			if t := &l.Transactions[i]; t.Topic == p.topic.Name && (p.cut.Whole || t.QueueID >= p.cut.From) {
				n++
			}
		}
		behind, more = l.Next, l.Next != 0
	}
	for _, t := range p.ProducerTransactions(0) {
		if slices.ContainsFunc(t.Queues, func(q producertxn.Key) bool { return q.Topic == p.topic.Name && (p.cut.Whole || q.Queue >= p.cut.From) }) {
			n++
		}
	}
	p.add(PendingHalf, "", n, more)
	return context.Cause(ctx)
}

// countDead counts new dead letters. A resend needs their topic on this shard, but none of its queues.
func (p *pendingCount) countDead(ctx context.Context) error {
	if !p.cut.Whole {
		return nil
	}
	for _, group := range p.groups {
		set, err := p.admin().Letters().Read(group)
		if err != nil {
			return err
		}
		n, more := int64(0), set.Counts().New > 0
		scan := admin.Scan{Topic: message.DLQTopic(group), Until: math.MaxInt64, UntilOffset: math.MaxInt64, State: letters.New, Letters: set, Max: maxCounted}
		for more && n < maxCounted {
			scanned, err := p.admin().Scan(ctx, &scan, func(r *message.Record) bool {
				if Property(r, message.PropertyRetryTopic) == p.topic.Name {
					n++
				}
				return true
			})
			if err != nil {
				return err
			}
			scan.From, more = scanned.Next, scanned.More
		}
		p.add(PendingDead, group, n, more)
	}
	return nil
}
