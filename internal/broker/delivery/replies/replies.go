package replies

import (
	"context"
	"errors"
	"strconv"
	"sync"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// Service delivers replies to the clients that sent the requests.
type Service struct {
	store   *store.Store
	clients *clients.Table
	sending *sending.Service
	meters  *metrics.Meters
}

// New makes the service.
func New(st *store.Store, t *clients.Table, send *sending.Service, m *metrics.Meters) *Service {
	return &Service{store: st, clients: t, sending: send, meters: m}
}

// Request is a consumer's reply to a request message. Its properties name the client that the reply is for.
type Request struct {
	sending.Request
	UnitMode bool
	Unstored bool // set by the broker: the reply goes only to its client, and the rate limits were not charged
}

// Reply delivers a reply to the requesting client, and stores it in its topic unless it is Unstored, whether or not the client is
// connected. It returns when both are done. The error is that of the delivery. A failure to store the reply is not an error; the result
// then has no position.
func (s *Service) Reply(ctx context.Context, admitted admission.AdmittedSend, r *Request) (sending.Sent, error) {
	r.Reply, r.Batch = true, false
	staged, err := s.stage(ctx, admitted, r)
	stores := err == nil && !r.Unstored && s.store.Refusing.Load() == nil
	if !stores && !r.Unstored {
		s.store.Refund(admitted.Sender(), new(r.Load()))
	}
	if err != nil {
		return sending.Sent{}, err
	}
	sent := sending.Sent{Queue: staged.Queue()}
	var storing sync.WaitGroup
	if stores {
		storing.Go(func() {
			if stored, err := s.sending.Submit(ctx, &staged); err == nil {
				sent = stored
			} else if ctx.Err() == nil { // else it may still be stored
				s.store.Log.Warn("reply not stored", "topic", string(r.Topic), "error", err)
			}
		})
	}
	err = s.pushReply(ctx, r)
	storing.Wait()
	return sent, err
}

// stage checks a reply as a send is checked.
func (s *Service) stage(ctx context.Context, admitted admission.AdmittedSend, r *Request) (sending.Staged, error) {
	if half, _ := message.Property(r.Properties, message.PropertyHalf); string(half) == "true" {
		return sending.Staged{}, refusal.New(refusal.MessageIllegal, "a reply cannot be part of a transaction (TRAN_MSG)")
	}
	return s.sending.Stage(ctx, admitted, &r.Request)
}

// pushReply finds the client that asked and gives it the reply.
func (s *Service) pushReply(ctx context.Context, r *Request) error {
	id, ok := message.Property(r.Properties, message.PropertyReplyToClient)
	if !ok {
		return refusal.New(refusal.ReplyFailed, "reply message properties[%s] is null", message.PropertyReplyToClient)
	}
	c := s.clients.Requester(string(id))
	if c == nil {
		return refusal.New(refusal.ReplyFailed, "push reply message fail, channel of <%s> not found: no producer with this client id is connected to this broker", id)
	}
	conf, now := s.store.Config(), s.store.Now()
	pushed := &clients.PushedReply{Producer: r.Producer, DefaultTopic: r.DefaultTopic, DefaultQueues: r.DefaultQueues, UnitMode: r.UnitMode}
	pushed.Record = message.Record{
		Topic: r.Topic, QueueID: r.QueueID, SysFlag: r.SysFlag, Flag: r.Flag, BornTime: r.BornTime, BornHost: r.BornHost, StoreTime: now, StoreHost: r.StoreHost,
		ReconsumeTimes: r.Reconsumed, Properties: r.Properties, Body: r.Body,
	}
	for _, own := range [...]struct{ name, value string }{
		{message.PropertyRegion, conf.Region}, {message.PropertyTraceOn, strconv.FormatBool(conf.TraceOn)},
		{message.PropertyPushReplyTime, strconv.FormatInt(now, 10)},
	} {
		pushed.Properties = message.AppendProperty(message.AppendWithout(nil, pushed.Properties, own.name), own.name, own.value)
	}
	err := c.Peer.PushReply(ctx, pushed)
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("it has not answered in time")
	}
	if err != nil {
		return refusal.New(refusal.ReplyFailed, "push reply message to %s fail: %v", id, err)
	}
	s.meters.Stats.Replies.Add(1)
	return nil
}
