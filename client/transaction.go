package client

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// Decision is the outcome of a transaction, which determines whether its message is delivered.
type Decision int

// The possible outcomes of a transaction.
const (
	Undecided Decision = iota // the outcome is not known yet, so the server asks again later
	Commit                    // consumers get the message
	Rollback                  // the message is discarded
)

// decisionFlags maps each Decision to its flag in an END_TRANSACTION request.
var decisionFlags = map[Decision]int32{Undecided: 0, Commit: message.FlagTransactionCommit, Rollback: message.FlagTransactionRollback}

// ErrUndecided means that the outcome of a local transaction is not known yet, so the server will ask later. It may be wrapped.
var ErrUndecided = errors.New("undecided")

// ErrCommitRefused means that the local transaction succeeded, but the server refused to commit the message, usually because the message
// was rolled back or abandoned meanwhile. The error also wraps a [ServerError] with the reason. Do not repeat the local transaction.
var ErrCommitRefused = errors.New("the local transaction has succeeded, but the server refuses to commit its message")

// runningTransactionCounts counts a producer's running transactions by message ID. If a server asks for the outcome of a running
// transaction, the producer answers Undecided.
type runningTransactionCounts struct {
	mu   sync.Mutex
	byID map[string]int
}

func (t *runningTransactionCounts) add(id string, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID == nil {
		t.byID = map[string]int{}
	}
	if t.byID[id] += n; t.byID[id] == 0 {
		delete(t.byID, id)
	}
}

func (t *runningTransactionCounts) has(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[id] > 0
}

// SendInTransaction sends a half message, which consumers cannot see yet, and then calls local with the message's ID. local typically runs
// a database transaction. If local returns nil, the message becomes visible; if it returns an error, the message is discarded.
//
// The server asks for the outcome later if local returns [ErrUndecided] or panics, since the database may have committed before the panic.
// The panic is passed on to the caller. The server also asks if this process dies or the decision is lost. It may ask any producer of the
// group: see [CheckTransactions] and [ProducerGroup]. While local runs, the answer is [Undecided].
//
// The error is the one from local, or [ErrCommitRefused], or a send error, in which case local did not run.
func (p *Producer) SendInTransaction(ctx context.Context, m *Message, local func(ctx context.Context, id string) error) (Sent, error) {
	if p.o.check == nil {
		return Sent{}, invalidErrorf("a producer of transactions needs the option CheckTransactions, to answer when the server asks")
	}
	if local == nil {
		return Sent{}, invalidErrorf("SendInTransaction: the local transaction is nil")
	}
	send, cancel := p.withSendTimeout(ctx)
	defer cancel()
	half, err := p.prepareSend(ctx, m, prepareOptions{})
	if err != nil {
		return Sent{}, err
	}
	half.sysFlag |= message.FlagTransactionPrepared
	half.props = message.AppendProperty(half.props, message.PropertyHalf, "true")
	half.props = message.AppendProperty(half.props, message.PropertyProducerGroup, p.group)
	half.needsHeartbeat = true
	if err := p.reserveInFlightQuota(send, half); err != nil {
		return Sent{}, err
	}
	defer p.endRequestReplyOrTransaction(half)
	// Record the transaction before the send, because the server may ask for its outcome before the send's response arrives.
	p.runningTransactions.add(half.id, 1)
	defer p.runningTransactions.add(half.id, -1)
	sent, err := p.sendAndReleaseInFlightQuota(send, half)
	if err != nil {
		return Sent{}, err
	}
	return sent, p.commitOrRollback(ctx, half, sent, local(ctx, half.id))
}

// commitOrRollback commits or rolls back according to the local transaction's result, and returns the error for SendInTransaction.
func (p *Producer) commitOrRollback(ctx context.Context, half *pendingSend, sent Sent, result error) error {
	decision := Commit
	switch {
	case errors.Is(result, ErrUndecided):
		return result
	case result != nil:
		decision = Rollback
	}
	err := p.endTransaction(ctx, half, sent, decision)
	_, answered := errors.AsType[*ServerError](err)
	// Only a permanent error from the server counts as a refusal. After a temporary error, either the commit or rollback was stored anyway,
	// or the server will ask for the outcome.
	switch refused := answered && !cluster.Transient(err); {
	case refused && decision == Commit:
		half.err = fmt.Errorf("message %s: %w: %w", half.id, ErrCommitRefused, err)
		return half.err
	case refused:
		return fmt.Errorf("%w; and the server refuses to roll message %s back: %w", result, half.id, err)
	case err != nil:
		p.c.o.log.Warn("the server was not told what became of a transaction; it will ask", "message", half.id, "error", err)
	}
	return result
}

// endTransaction sends the commit or rollback to the broker that stores the half message.
func (p *Producer) endTransaction(ctx context.Context, half *pendingSend, sent Sent, d Decision) error {
	_, position, err := message.ParseOffsetID(sent.OffsetID)
	if err != nil {
		return fmt.Errorf("end transaction: %w", err)
	}
	// Send the decision even if the caller's context has ended.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), half.to.RequestTimeout())
	defer cancel()
	p.c.tracer.traceDecision(half, d)
	_, err = half.to.Call(ctx, protocol.ReqEndTransaction, &protocol.EndTransactionRequest{
		Topic: []byte(half.topic), ProducerGroup: p.group, TranStateTableOffset: sent.Offset, CommitLogOffset: int64(position),
		CommitOrRollback: decisionFlags[d], MsgId: []byte(half.id), TransactionId: []byte(half.id), Bname: []byte(half.to.Name),
	})
	if err != nil {
		return fmt.Errorf("end transaction: %w", err)
	}
	return nil
}

// handleTransactionCheck handles a server's request for the outcome of a transaction, by passing it to the producer of the message's group.
func (c *Client) handleTransactionCheck(conn *remoting.Client, cmd *protocol.Command) {
	var h protocol.CheckTransactionStateRequest
	half, err := parseDelivery(append([]byte(nil), cmd.Body...))
	if err == nil {
		err = h.Decode(&cmd.Ext)
	}
	if err != nil {
		c.o.log.Warn("a server asks about a transaction in a way that is not understood", "error", err)
		return
	}
	group := half.Property(message.PropertyProducerGroup)
	c.mu.Lock()
	p := c.producers[group]
	c.mu.Unlock()
	if p == nil || p.o.check == nil {
		return // the server will repeat its question, perhaps to another producer of the group
	}
	half.Topic = c.o.ns.Unwrap(half.Property(message.PropertyRealTopic))
	if half.Topic == "" {
		half.Topic = c.o.ns.Unwrap(h.Topic)
	}
	go p.answerTransactionCheck(conn, half, h)
}

// determineTransactionOutcome calls the CheckTransactions function for a half message. It returns Undecided if the local transaction is
// still running, the producer is closed, or the check fails.
func (p *Producer) determineTransactionOutcome(half *Delivery) Decision {
	if p.runningTransactions.has(half.ID()) || !p.gate.Visit() {
		return Undecided
	}
	defer p.gate.Depart()
	decision := Undecided
	err := half.restoreBody(p.c.ctx, p.c)
	if err == nil {
		err = guarded(func() error { decision = p.o.check(p.c.ctx, half); return nil })
	}
	if err != nil {
		p.c.o.log.Error("the check of a transaction failed; the server will ask again", "message", half.ID(), "error", err)
	}
	return decision
}

// answerTransactionCheck determines the outcome of a transaction, and sends it to the server that asked.
func (p *Producer) answerTransactionCheck(conn *remoting.Client, half *Delivery, h protocol.CheckTransactionStateRequest) {
	decision := p.determineTransactionOutcome(half)
	cmd := p.c.links.Request(protocol.ReqEndTransaction, &protocol.EndTransactionRequest{
		Topic: []byte(h.Topic), ProducerGroup: p.group, TranStateTableOffset: h.TranStateTableOffset, CommitLogOffset: h.CommitLogOffset,
		CommitOrRollback: decisionFlags[decision], FromTransactionCheck: true, MsgId: []byte(half.ID()), TransactionId: []byte(h.TransactionId), Bname: []byte(h.Bname),
	}, nil)
	if err := conn.Oneway(cmd); err != nil {
		p.c.o.log.Warn("the answer about a transaction did not leave; the server will ask again", "message", half.ID(), "error", err)
	}
}

// Recall cancels a delayed message, given the Handle from its [Sent]. Errors: [ErrTooLate]. An error also matches [ErrUncertain] if a
// request got no response and may have recalled the message.
func (p *Producer) Recall(ctx context.Context, handle string) error {
	h, err := message.ParseRecallHandle(handle)
	if err != nil {
		return invalidErrorf("Recall: handle %q: %w", handle, err)
	}
	b, err := p.c.routes.Of(ctx, h.Topic, h.Broker)
	if err != nil {
		return err
	}
	request := &protocol.RecallMessageRequest{ProducerGroup: p.group, Topic: h.Topic, RecallHandle: handle, Bname: h.Broker}
	ctx, cancel := context.WithTimeout(ctx, b.RequestTimeout())
	defer cancel()
	maybeStored := false
	err = b.Repeat(ctx, func(ctx context.Context, k *cluster.Link) error {
		_, err := p.c.links.Ask(ctx, k, protocol.ReqRecallMessage, request, nil)
		maybeStored = maybeStored || err != nil && cluster.MayBeStored(err)
		return err
	})
	switch {
	// "Already recalled" counts as success if an earlier attempt of this call got no response and may have recalled the message.
	case maybeStored && errors.Is(err, cluster.ErrRecalled):
		return nil
	case maybeStored && err != nil:
		return fmt.Errorf("%w: %w", ErrUncertain, err)
	}
	return err
}
