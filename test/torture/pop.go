package torture

import (
	"context"
	"errors"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/base/period"
)

const (
	popBatch    = 8
	pollTime    = 4 * time.Second
	releaseTime = time.Second // after which a failed message comes again
)

func init() {
	consume := func(ctx context.Context, a *actor) error { return a.pop(ctx, "*", (*actor).acknowledge) }
	register(feature{name: "pop", protocols: allProtocols, group: groupKind{leased: true, retries: true, resets: true}, consume: consume})
	register(feature{name: "ordered pop", protocols: []protocol{overClassic, overHTTP}, group: groupKind{leased: true, ordered: true, resets: true, endless: true}, consume: consume})
	register(feature{name: "FIFO", protocols: []protocol{overGRPC}, group: groupKind{leased: true, ordered: true, resets: true, fifo: true}, consume: consume})
	register(feature{name: "gRPC push", protocols: []protocol{overGRPC}, group: groupKind{leased: true, retries: true, resets: true, renewed: true}, consume: consume})
}

// leased is a message with the requests that its receipt allows.
type leased struct {
	arrival
	ack, release func(context.Context) error
	ackAndSend   func(ctx context.Context, output *message) result // nil with gRPC
}

// receiver waits for the next messages.
type receiver func(context.Context) ([]leased, error)

// pop is a member on one of the feature's protocols, so the members of a group may differ in that. complete is called for each handled message.
func (a *actor) pop(ctx context.Context, filter string, complete func(*actor, *message, leased)) (err error) {
	var next receiver
	switch a.protocol() {
	case overClassic:
		next, err = a.classicReceiver(filter)
	case overGRPC:
		kind := v2.ClientType_SIMPLE_CONSUMER
		if a.group.renewed {
			kind = v2.ClientType_PUSH_CONSUMER
		}
		next = a.grpcReceiver(filter, kind, nil)
	case overHTTP:
		next = a.httpReceiver(filter)
	}
	if err != nil {
		return err
	}
	return a.receiveAll(ctx, next, complete)
}

// receiveAll handles messages until ctx ends, and returns the last error of a receive.
func (a *actor) receiveAll(ctx context.Context, next receiver, complete func(*actor, *message, leased)) (last error) {
	for ctx.Err() == nil {
		list, err := next(ctx)
		if err != nil && period.Sleep(ctx, time.Second) {
			a.log("%s cannot receive: %v", a.name, err)
			last = err
		}
		messages := make([]*message, len(list))
		for i, l := range list {
			messages[i] = a.receive(l.arrival)
		}
		blocked := false // an ordered consumer gives back what follows a failure
		for i, m := range messages {
			switch {
			case m == nil:
				_ = a.withReceipt(list[i].ack) // otherwise the message comes again
			case blocked || a.handle(ctx, m, true) != nil:
				blocked = a.group.ordered
				if a.group.renewed || !a.oneIn(5) {
					a.settle(released, m, list[i].release)
				}
			default:
				complete(a, m, list[i])
			}
		}
	}
	return last
}

// withReceipt repeats a request about a renewed lease, as the official clients do: otherwise that would last for hours.
func (a *actor) withReceipt(request func(context.Context) error) error {
	for {
		ctx, cancel := a.call()
		err := request(ctx)
		cancel()
		if err == nil || !a.group.renewed || errors.Is(err, errInvalidReceipt) || a.connections.hasCrashed() || !period.Sleep(a.ctx, time.Second) {
			return err
		}
	}
}

func (a *actor) acknowledge(m *message, l leased) { a.settle(acked, m, l.ack) }

// settle records a request with a receipt.
func (a *actor) settle(kind eventKind, m *message, request func(context.Context) error) {
	e := a.begin(a.event(kind, m, ""))
	if err := a.withReceipt(request); err != nil {
		a.finish(e, result{outcome: unknown, err: err})
	} else {
		a.finish(e, result{outcome: succeeded})
	}
}
