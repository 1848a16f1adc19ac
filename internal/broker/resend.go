package broker

import (
	"context"
	"net/netip"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Earlier finds the sends of a client's connection that leaders before a term have stored but not answered. It reads the log.
// REQUIRES: this node has served in that term.
func (b *Broker) Earlier(ctx context.Context, term uint64, client netip.AddrPort, d sending.Doubt) (*sending.Earlier, error) {
	return b.sending.Earlier(ctx, term, client, d)
}

// SendAgain repeats an unanswered send without storing it twice. It is the blocking form of [Loop.SendAgain].
func (b *Broker) SendAgain(ctx context.Context, c *Caller, r *sending.Request, e *sending.Earlier) (sending.Sent, error) {
	own := *r
	a, err := b.call(ctx, func(l *Loop, to Reply) { l.SendAgain(c, &own, e, to) })
	return a.sent, err
}

// SendAgain is Send for a request that an earlier leader has left unanswered. If it was stored, it gets the answer that that leader would have given.
// The requests of a connection have to come in their order. Only a send that is stored now needs admission: a refusal says that nothing was stored.
func (l *Loop) SendAgain(c *Caller, r *sending.Request, e *sending.Earlier, to Reply) {
	r.Caller, r.BornHost, r.StoreHost = c, c.Addr, c.Host
	switch found := l.pass.send.Find(r, e); {
	case found == nil:
		l.Send(c, r, to)
	case found.Duplicates == nil:
		l.b.answerSend(to, &found.Sent, nil)
	default:
		l.Go(to, func(ctx context.Context, to Reply) error {
			err := l.b.sending.Complete(ctx, found)
			if err != nil && refusal.Of(err).Detail != refusal.NoLeader { // any other refusal would say that nothing is stored
				err = refusal.New(refusal.Internal, "the batch is stored, but where the originals of its duplicates are is not known (%v)", refusal.Of(err).Reason)
			}
			l.b.answerSend(to, &found.Sent, err)
			return nil
		})
	}
}
