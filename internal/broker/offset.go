package broker

import (
	"bytes"
	"context"
	"errors"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/message"
)

// Commit stores a group's offset in a queue, as far as the caller may set it; see [pulling.Pass.Commit].
func (l *Loop) Commit(c *Caller, r *pulling.CommitRequest, to Reply) {
	if err := l.Admit(c, admission.Commit, admission.Consumption(r.Group, r.Topic)); err != nil {
		l.b.finish(to, err)
		return
	}
	c.RecordOffsetUse()
	r.Client, r.From = c.Client(), c.Addr
	switch outcome, err := l.pass.pull.Commit(r); {
	case errors.Is(err, store.ErrCold):
		own := *r
		own.Group, own.Topic = bytes.Clone(r.Group), bytes.Clone(r.Topic)
		l.Go(to, func(ctx context.Context, to Reply) error {
			outcome, err := l.b.pulling.Commit(ctx, &own)
			l.b.answerCommit(to, outcome, err)
			return nil
		})
	case err != nil || outcome != pulling.CommitPending:
		l.b.answerCommit(to, outcome, err)
	case !to.OneWay:
		l.cur.commits = append(l.cur.commits, to)
	}
}

func (b *Broker) answerCommit(to Reply, outcome pulling.Committed, err error) {
	if err != nil || to.OneWay {
		b.finish(to, err)
		return
	}
	to.Conn.Committed(to, outcome)
}

// OffsetRequest asks for the offset from which a group continues in a queue.
type OffsetRequest struct {
	Group, Topic []byte
	QueueID      int32
	// FromYoung has a group without an offset begin with the queue's first message, if that is young or still to come.
	FromYoung bool
}

// Offset answers with a group's committed offset in a queue. After the refusal NoOffset, the client decides where to begin.
func (l *Loop) Offset(c *Caller, r *OffsetRequest, to Reply) {
	if err := l.Admit(c, admission.ReadProgress, admission.Consumption(r.Group, r.Topic)); err != nil {
		l.b.finish(to, err)
		return
	}
	c.RecordOffsetUse()
	at, err := l.pass.pull.Offset(r.Group, r.Topic, r.QueueID, r.FromYoung, l.b.Clients.Asker(string(r.Group), r.Topic, c))
	if !errors.Is(err, store.ErrCold) {
		l.b.answerOffset(c, r.Topic, r.QueueID, to, at, err)
		return
	}
	name, id := bytes.Clone(r.Topic), r.QueueID
	l.Go(to, func(_ context.Context, to Reply) error {
		at, err := l.b.store.FirstOffset(string(name), id)
		l.b.answerOffset(c, name, id, to, at, err)
		return nil
	})
}

// Bound answers with the first offset of a queue or, if end is set, with the offset of its next message. It is 0 for an unknown queue.
func (l *Loop) Bound(c *Caller, topic []byte, queue int32, end bool, to Reply) {
	if err := l.Admit(c, admission.Lookup, admission.Resource{Kind: admission.Topic, Name: topic}); err != nil {
		l.b.finish(to, err)
		return
	}
	var at message.QueueOffset
	if q := l.pass.tx.Find(topic).Queue(queue); q != nil && end {
		at = q.End()
	} else if q != nil {
		at = q.Min()
	}
	l.b.answerOffset(c, topic, queue, to, at, nil)
}

func (b *Broker) answerOffset(c *Caller, topic []byte, queue int32, to Reply, at message.QueueOffset, err error) {
	if err != nil || to.OneWay {
		b.finish(to, err)
		return
	}
	b.pulling.Answered(topic, queue, at, c.Client())
	to.Conn.Offset(to, at)
}
