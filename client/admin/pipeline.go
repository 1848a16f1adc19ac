package admin

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// ErrPipelineFailed means that a [Pipeline] starts no more sends, because an earlier one has failed.
var ErrPipelineFailed = errors.New("an earlier send has failed")

// recheckLeaderAfterIdle is the idle time after which a pipeline checks that a broker still has the same leader.
const recheckLeaderAfterIdle = time.Second

// Pipeline sends messages without waiting for the responses to earlier sends. Each queue stores its messages in the order of the calls to
// Start. The caller must limit the number of pending sends. Only one goroutine may call Start.
//
// Apache RocketMQ processes the requests of a connection in parallel. To keep the order with such a broker, Start waits for the previous
// send to the same queue.
type Pipeline struct {
	c       *Client
	brokers map[string]*pipelineConn
	failed  atomic.Bool
}

// pipelineConn is a pipeline's state for one broker. All sends to that broker use one connection.
type pipelineConn struct {
	addr       string
	conn       *remoting.Client
	lastUsed   time.Time
	pending    atomic.Int64
	orderKnown bool                   // true once the broker has said whether it keeps sends in order
	ordered    bool                   // true if the broker stores a connection's sends in arrival order
	lastSends  map[int32]*PendingSend // the latest send to each queue, by queue ID
}

// PendingSend is a send that a [Pipeline] has started, and whose result may not have arrived yet.
type PendingSend struct {
	done chan struct{}
	sent []Sent
	err  error
}

// Done returns a channel that is closed when the response has arrived, or [Options.Timeout] has passed.
func (s *PendingSend) Done() <-chan struct{} { return s.done }

// Wait blocks until the send has finished, and returns the same results as [Client.Send].
func (s *PendingSend) Wait() ([]Sent, error) {
	<-s.done
	return s.sent, s.err
}

// InDoubt blocks until the send has finished. It reports whether the send failed in a way that leaves unknown whether the messages are
// stored, for example by a timeout.
func (s *PendingSend) InDoubt() bool {
	<-s.done
	e, answered := errors.AsType[*Error](s.err)
	return s.err != nil && (!answered || e.detail == protocol.DetailStopping || e.Code == protocol.RespSystemError)
}

// Pipeline returns a new [Pipeline].
func (c *Client) Pipeline() *Pipeline { return &Pipeline{c: c, brokers: map[string]*pipelineConn{}} }

// Start sends messages to a queue, as one batch if there are several, and does not wait for the response. If Start returns an error, none
// of the messages is stored.
func (p *Pipeline) Start(ctx context.Context, q Queue, messages ...Outgoing) (*PendingSend, error) {
	r, err := newSendRequest(q, messages)
	if err != nil {
		return nil, err
	}
	b, err := p.connectBroker(ctx, q)
	if err == nil {
		err = p.awaitPreviousSend(ctx, b, q)
	}
	switch {
	case p.failed.Load():
		return nil, ErrPipelineFailed
	case err != nil:
		return nil, err
	}
	s, addr := &PendingSend{done: make(chan struct{})}, b.addr
	b.lastSends[q.ID], b.lastUsed = s, time.Now()
	b.pending.Add(1)
	b.conn.Go(p.c.newSignedRequest(r.code, r.header, r.body), func(answer *protocol.Command, err error) {
		if s.err = responseError(addr, r.code, answer, err, storedWithWarningCodes); s.err == nil {
			s.err = fillSendResults(r.sent, q, answer)
		}
		if s.err == nil {
			s.sent = r.sent
		} else {
			p.failed.Store(true)
		}
		b.pending.Add(-1)
		close(s.done)
	})
	return s, nil
}

// connectBroker returns the pipeline's state for the broker of queue q, connected to the broker's leader. It replaces the connection only
// while no send is pending, so that sends are not reordered.
func (p *Pipeline) connectBroker(ctx context.Context, q Queue) (*pipelineConn, error) {
	b := p.brokers[q.Broker]
	if b == nil {
		b = &pipelineConn{lastSends: map[int32]*PendingSend{}}
		p.brokers[q.Broker] = b
	}
	if b.pending.Load() > 0 || b.conn != nil && b.conn.Err() == nil && time.Since(b.lastUsed) < recheckLeaderAfterIdle {
		return b, nil
	}
	addr, err := p.c.queueAddr(ctx, q)
	if err == nil {
		addr, err = p.c.probeLeaderAddr(ctx, addr)
	}
	if err == nil {
		b.addr, b.orderKnown = addr, b.orderKnown && addr == b.addr // a new leader may be an older release that reorders sends
		b.conn, err = p.c.connTo(ctx, b.addr)
	}
	return b, err
}

// awaitPreviousSend waits until the previous send to a queue is complete, unless the broker itself keeps sends in order.
func (p *Pipeline) awaitPreviousSend(ctx context.Context, b *pipelineConn, q Queue) error {
	last := b.lastSends[q.ID]
	if last == nil {
		return nil
	}
	if !b.orderKnown {
		request := p.c.newSignedRequest(protocol.ReqGetTopicConfig, headerWithBoolField{&protocol.GetTopicConfigRequest{Topic: q.Topic}, protocol.FieldOrdered}, nil)
		answer, err := b.conn.Call(ctx, request)
		if err != nil {
			return fmt.Errorf("ask %s for %s: %w", b.addr, protocol.ReqName(request.Code), err)
		}
		_, b.ordered = answer.Ext.Get(protocol.FieldOrdered)
		b.orderKnown = true
	}
	if b.ordered {
		return nil
	}
	select {
	case <-last.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// headerWithBoolField wraps a request header and sets one additional field to true. Such a field asks a MetaQ server for information that
// RocketMQ does not return.
type headerWithBoolField struct {
	requestHeader
	field string
}

func (h headerWithBoolField) Encode(e *protocol.Ext) {
	h.requestHeader.Encode(e)
	e.SetBool(h.field, true)
}
