package gateway

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// resendRequest is a send that an earlier leader has left unanswered.
type resendRequest struct {
	Request *sending.Request
	Doubt   sending.Doubt
}

var (
	sendOp   = leader.Op[*sending.Request, sending.Sent]{Name: "send"}
	resendOp = leader.Op[resendRequest, sending.Sent]{Name: "settle-send"}
	logEndOp = leader.Op[none, message.Position]{Name: "mark"}
	endOp    = leader.Op[*transactions.EndRequest, none]{Name: "end", Repeatable: true}
	recallOp = leader.Op[*timers.RecallRequest, string]{Name: "recall-own"}
)

func (g *Gateway) handleSends() {
	handle(g, refusedSendOp, serveRefusedSend)
	handle(g, sendOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *sending.Request) (sending.Sent, error) {
		return b.Send(ctx, c, r)
	})
	handle(g, resendOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r resendRequest) (sending.Sent, error) {
		earlier, err := b.Earlier(ctx, b.Leader().Term, c.Addr, r.Doubt)
		if err != nil {
			return sending.Sent{}, leader.Unanswered(b.Config().Name, err)
		}
		return b.SendAgain(ctx, c, r.Request, earlier)
	})
	leader.Handle(g.router, logEndOp, func(_ context.Context, s leader.Shard, _ none) (message.Position, error) {
		return s.Shard().Applied(), nil
	})
	handle(g, endOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *transactions.EndRequest) (none, error) {
		return none{}, b.End(ctx, c, r)
	})
	handle(g, recallOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *timers.RecallRequest) (string, error) {
		return b.Recall(ctx, c, r)
	})
}

// Send stores a message or a batch in a shard, which [Route.Choose] may have named. If the leader dies, the next one looks for the message in its log,
// and stores it only if it is missing. If no leader can tell, the error is one of [refusal.OutcomeUnknown].
// A send to an available topic that reaches no leader goes into the node's spool.
func (s *Session) Send(ctx context.Context, shard string, r *sending.Request) (sent sending.Sent, err error) {
	to, err := s.target(shard)
	if err != nil {
		return sent, err
	}
	if !s.router.Clustered() {
		return sendOp.Call(ctx, s.router, to, r)
	}
	ctx, cancel := context.WithTimeout(ctx, leader.CallTime)
	defer cancel()
	if s.spoolsNow(ctx, to.Shard, r) {
		return s.spool(ctx, to.Shard, r)
	}
	done, err := s.gateway.sending.enter(ctx, to, r)
	if err != nil {
		return sent, err
	}
	defer done()
	send := clusterSend{router: s.router, to: to, request: r, logEnd: s.gateway.logEndOf(to.Shard)}
	err = s.router.Do(ctx, to.Shard, true, func(ctx context.Context, l broker.Leader) (err error) {
		sent, err = send.attempt(ctx, l)
		return err
	})
	if refusal.NotExecuted(err) && send.unknown == nil && s.spools(to.Shard, r) {
		return s.spool(ctx, to.Shard, r)
	}
	return sent, err
}

// End commits a transaction or rolls it back, at the shard that has stored its half message.
func (s *Session) End(ctx context.Context, shard string, r *transactions.EndRequest) error {
	return errorOf(call(ctx, s, endOp, shard, r))
}

// Recall cancels a delayed message by the handle that its sender got, and returns its unique key.
func (s *Session) Recall(ctx context.Context, r *timers.RecallRequest) (string, error) {
	h, err := message.ParseRecallHandle(r.Handle)
	if err != nil || !slices.Contains(s.router.Shards(), h.Broker) {
		h.Broker = s.router.Control() // the control shard reports the error
	}
	return call(ctx, s, recallOp, h.Broker, r)
}

// clusterSend is a send on its way through changes of leader.
type clusterSend struct {
	router  *leader.Router
	to      leader.Target
	request *sending.Request
	logEnd  *logEnd

	doubt   sending.Doubt // where its record is, if the first unanswered attempt has stored one
	unknown error         // of the last unanswered attempt; nil while there was none
	until   uint64        // the term of that attempt
}

// attempt sends the request to a leader. After an unanswered attempt, only the leader of a later term can know whether that attempt was
// committed.
func (c *clusterSend) attempt(ctx context.Context, l broker.Leader) (sent sending.Sent, err error) {
	switch {
	case c.unknown == nil:
		if c.doubt, err = c.logEnd.bound(ctx, c.router, c.to, l); err != nil {
			return sent, err
		}
		sent, err = sendOp.Attempt(ctx, c.router, c.to, l, c.request)
	case l.Term <= c.until:
		return sent, c.unknown
	default:
		sent, err = resendOp.Attempt(ctx, c.router, c.to, l, resendRequest{c.request, c.doubt})
	}
	if err == nil {
		c.logEnd.answered(l.Term, sent.Positions)
	} else if refusal.OutcomeUnknown(err) {
		c.unknown, c.until = err, l.Term
	}
	return sent, err
}
