package feed

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/largebody"
	"github.com/metaqio/metaq/message"
)

// usualLimit is RocketMQ's limit of a body, for a server that does not tell its own.
const usualLimit = 4 << 20

// fit sends an oversized body in pieces, as the Go client's option LargeBodies does, and replaces the body with a reference.
func (r *Replay) fit(ctx context.Context, m *admin.Outgoing) error {
	if len(m.Body) <= largebody.PieceSize || len(m.Body) > compress.MaxSize {
		return nil
	}
	if err := r.learnLimit(ctx); err != nil || len(m.Body) <= r.limit {
		return err
	}
	route, _, err := r.Client.SendRoute(ctx, largebody.Topic)
	if err == nil && len(route.WriteQueues()) == 0 {
		err = errors.New("it has no queue to write to")
	}
	if err != nil {
		return fmt.Errorf("a body of %d bytes needs the topic %s: %w", len(m.Body), largebody.Topic, err)
	}
	if m.ID == "" {
		m.ID = message.NewUniqueKey()
	}
	queues, ref := route.WriteQueues(), largebody.Reference{ID: m.ID, Size: len(m.Body)}
	for piece := range slices.Chunk(m.Body, largebody.PieceSize) {
		sent, err := r.Client.Send(ctx, queues[r.row%len(queues)], admin.Outgoing{Keys: m.ID, Body: piece})
		if err != nil {
			return fmt.Errorf("send a piece of a large body: %w", err)
		}
		ref.Pieces = append(ref.Pieces, largebody.Piece{Broker: sent[0].Broker, Queue: sent[0].Queue.ID, Offset: sent[0].Offset})
	}
	m.Properties = append(m.Properties, [2]string{largebody.Property, strconv.Itoa(ref.Size)})
	m.Body, err = json.Marshal(ref)
	return err
}

func (r *Replay) learnLimit(ctx context.Context) error {
	if r.limit > 0 {
		return nil
	}
	brokers, err := r.Client.Brokers(ctx)
	if err != nil {
		return err
	}
	settings, err := r.Client.Config(ctx, brokers[0].Addr)
	if _, refused := errors.AsType[*admin.Error](err); err != nil && !refused {
		return err
	}
	if r.limit, _ = strconv.Atoi(settings["maxMessageSize"]); r.limit <= 0 {
		r.limit = usualLimit
	}
	return nil
}
