package broker

import (
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/replies"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Send stores a message or a batch, and answers when it is durable. It creates a missing topic if that is allowed. A send that exceeds a
// rate limit is delayed. The result is false if the send is refused already.
func (l *Loop) Send(c *Caller, r *sending.Request, to Reply) (accepted bool) {
	if len(r.Topic) > 0 && r.Topic[0] == '%' && !r.Batch {
		if group, ok := retries.IsReport(r.Topic, r.Properties); ok {
			l.report(c, group, r, to)
			return true
		}
	}
	var load admission.Load // filled in place: copying a literal stalls the processor
	load.Topic, load.Body, load.Batch, load.PropertyBytes = r.Topic, r.Body, r.Batch, len(r.Properties)
	load.Memory, load.OneWay, load.Follows = delayedSize(r), to.OneWay, r.Follows
	switch admitted, err := l.pass.tx.AdmitSend(&c.Identity, &load); {
	case err != nil:
		l.refuseSend(to, err)
		return false
	case admitted.Delay > 0 || len(l.delayed) > 0 && l.delayed[to.Conn][string(r.Topic)] != nil:
		return l.delaySend(admitted, c, r, to)
	default:
		return l.store(admitted, c, r, to)
	}
}

// Available reports whether a topic may accept sends into the spool while a shard has no leader. It works on any replica.
func (l *Loop) Available(topic []byte, shard string) bool {
	_, yes := l.b.sending.AvailableOn(topic, shard)
	return yes
}

// store adds a send to the pass's batch, after the send has passed admission and waited for its delay.
func (l *Loop) store(admitted admission.AdmittedSend, c *Caller, r *sending.Request, to Reply) (accepted bool) {
	r.Caller, r.BornHost, r.StoreHost = c, c.Addr, c.Host
	producer := l.b.senders.Sends(c, r.Producer)
	if l.pass.send.Full(r) { // a batch has a largest size
		l.end()
		l.Begin()
	}
	ticket, err := l.pass.send.Send(admitted, r)
	if err != nil {
		return l.sendFailed(admitted, r, to, err)
	}
	if producer != nil && l.pass.tx.Admission.Policy.Environment != "" {
		producer.Messages.Add(int64(ticket.Count()))
		producer.Bytes.Add(int64(len(r.Body)))
	}
	f := l.cur
	if f.stored++; f.stored == 1 {
		f.began = time.Now()
	}
	f.importance = max(f.importance, l.pass.limit.Importance(r.Topic))
	if to.OneWay {
		return true
	}
	at := len(f.keys)
	if r.Batch {
		unique, _ := message.Property(r.Properties, message.PropertyUniqueKey)
		f.keys = append(f.keys, unique...)
	} else {
		f.keys = append(f.keys, ticket.Key(&f.batch)...)
	}
	f.sends = append(f.sends, pendingSend{})
	s := &f.sends[len(f.sends)-1] // filled in place: copying a literal stalls the processor
	s.to, s.ticket, s.key, s.keyTo = to, ticket, int32(at), int32(len(f.keys))
	return true
}

// sendFailed goes on with a send that the pass did not take.
func (l *Loop) sendFailed(admitted admission.AdmittedSend, r *sending.Request, to Reply, err error) (accepted bool) {
	if errors.Is(err, store.ErrCold) {
		if r.LargeProperties && !l.b.store.HasFormat(sending.OverflowFormat) {
			l.delayForFormat(admitted, r, to)
			return true
		}
		own := r.Clone()
		if l.b.pool.Go(l.detach(to, func(ctx context.Context, to Reply) error { return l.b.sendCold(ctx, admitted, own, to) }), true) {
			return true
		}
		err = errPoolFull
	}
	l.refund(admitted, r)
	l.b.answerSend(to, nil, err)
	return false
}

// sendCold is the Task of a send whose topic or light queues have to be made first.
func (b *Broker) sendCold(ctx context.Context, admitted admission.AdmittedSend, r *sending.Request, to Reply) error {
	var sent sending.Sent
	staged, err := b.sending.Stage(ctx, admitted, r)
	if err == nil {
		sent, err = b.sending.Submit(ctx, &staged)
	} else {
		b.store.Refund(admitted.Sender(), new(r.Load()))
	}
	b.answerSend(to, &sent, err)
	return nil
}

// refund returns to the rate limits what a send was charged, if the send is refused after its admission.
func (l *Loop) refund(admitted admission.AdmittedSend, r *sending.Request) {
	l.pass.limit.Refund(admitted.Sender().User, r.Load())
}

func (b *Broker) answerSend(to Reply, sent *sending.Sent, err error) {
	if err != nil {
		to.refuse(b.SendRefusal(err))
	} else if !to.OneWay {
		to.Conn.Sent(to, sent)
	}
}

// SendReply delivers a reply to the client that sent the request; see [replies.Service.Reply].
func (l *Loop) SendReply(c *Caller, r *replies.Request, to Reply) {
	b, own := l.b, &replies.Request{Request: *r.Clone(), UnitMode: r.UnitMode}
	own.Reply, own.Batch = true, false
	admitted, err := l.admitReply(c, own)
	if err != nil {
		b.answerSend(to, nil, err)
		return
	}
	b.senders.Sends(c, r.Producer)
	own.Caller, own.BornHost, own.StoreHost = c, c.Addr, c.Host
	size := len(r.Body) + len(r.Properties) + len(r.Topic) + len(r.DefaultTopic) + len(r.Producer)
	err = b.callbacks.Go(b.Config(), size, l.detach(to, func(ctx context.Context, to Reply) error {
		sent, err := b.replies.Reply(ctx, admitted, own)
		b.answerSend(to, &sent, err)
		return nil
	}))
	if err != nil {
		if !own.Unstored {
			l.refund(admitted, &own.Request)
		}
		b.answerSend(to, nil, err)
	}
}

// admitReply admits a reply, which no limit delays. Over a limit it still goes to its client, and is not stored.
func (l *Loop) admitReply(c *Caller, r *replies.Request) (admission.AdmittedSend, error) {
	load := r.Load()
	load.NoWait = true
	if r.Unstored = !l.pass.tx.Config.StoreReplies; !r.Unstored {
		admitted, err := l.pass.tx.AdmitSend(&c.Identity, &load)
		if r.Unstored = overLimit(err); !r.Unstored {
			return admitted, err
		}
	}
	return admission.CheckSend(l.Admission(), nil, &c.Identity, &load)
}

// End commits a transaction or rolls it back, and answers when that is stored. The first decision counts; a repeat of it succeeds.
func (l *Loop) End(c *Caller, r *transactions.EndRequest, to Reply) {
	l.endTransaction(c, admission.Send, r, to)
}

// endTransaction is End for a producer (admission.Send) or an operator (admission.Intervene).
func (l *Loop) endTransaction(c *Caller, action admission.Action, r *transactions.EndRequest, to Reply) {
	if err := l.Admit(c, action, admission.Producer.Named(r.Group)); err != nil {
		l.b.finish(to, err)
		return
	}
	if r.Answer {
		c.Answered()
	}
	switch r.Decision {
	case entry.Commit, entry.Rollback:
	case 0:
		l.b.finish(to, nil)
		return
	default:
		l.b.finish(to, refusal.New(refusal.InvalidParameter, "a producer commits a transaction or rolls it back; it cannot be %v", r.Decision))
		return
	}
	r.Actor, r.Publisher = c.Actor(), nil
	if action == admission.Send && (l.Admission().Authenticates() || c.Key != "") {
		r.Publisher = &c.Identity
	}
	if action == admission.Intervene || r.Answer && l.isAdminTool(c) {
		l.endAudited(c, *r, to)
		return
	}
	f := l.cur
	messages, size := len(f.batch.Msgs), len(f.batch.Records)
	switch put, err := l.pass.txn.End(r); {
	case put:
		f.copies += len(f.batch.Msgs) - messages
		f.bytes += len(f.batch.Records) - size
		f.ends = append(f.ends, to)
	case errors.Is(err, store.ErrCold):
		own := *r
		l.complete(to, func(ctx context.Context) error { return l.b.transactions.End(ctx, &own) })
	default:
		l.b.finish(to, err)
	}
}

// Recall cancels a delayed message before its delivery. The refusal IllegalOperation means that it is too late, or that the handle is
// wrong.
func (l *Loop) Recall(c *Caller, r timers.RecallRequest, to Reply) {
	l.recall(c, admission.Send, r, to)
}

// recall is Recall for a producer (admission.Send) or an operator (admission.Intervene).
func (l *Loop) recall(c *Caller, action admission.Action, r timers.RecallRequest, to Reply) {
	if err := l.Admit(c, action, admission.Topic.Named(r.Topic)); err != nil {
		l.b.finish(to, err)
		return
	}
	audited := action == admission.Intervene || l.isAdminTool(c)
	l.Go(to, func(ctx context.Context, to Reply) error {
		unique, err := l.b.recallTimer(ctx, c, &r, audited)
		if err == nil && !to.OneWay {
			to.Conn.Recalled(to, unique)
		}
		return err
	})
}

// SendBack schedules a failed message for redelivery to its group, or moves it to the dead letters after the last attempt.
func (l *Loop) SendBack(c *Caller, r retries.Request, to Reply) {
	if err := l.Admit(c, admission.Consume, admission.Group.Named(r.Group)); err != nil {
		l.b.finish(to, err)
		return
	}
	r.Client, r.From, r.Consumer = c.Client(), c.Addr.String(), &c.Identity
	if r.Client != nil {
		r.Joined = l.b.Clients.Consumer(r.Client, r.Group)
	}
	l.complete(to, func(ctx context.Context) error { return l.b.retries.SendBack(ctx, &r) })
}
