package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/client/internal/fetch"
	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/largebody"
	"github.com/metaqio/metaq/message"
)

// TopicBodies is the topic that stores oversized message bodies, split into pieces. See [LargeBodies].
const TopicBodies = "METAQ_BODIES"

// propertyExternalBody is the property that marks a message whose body is stored separately. Its value is the size of the stored body.
const propertyExternalBody = largebody.Property

// BodyStore stores large bodies outside the servers. See [WithBodyStore], and package client/bodies for folders and S3. The client never
// deletes bodies; the store's operator should delete them after the servers' retention time.
type BodyStore interface {
	// Put stores a body under a message ID and returns a reference, which is sent instead of the body.
	Put(ctx context.Context, id string, body []byte) (ref string, err error)
	// Get reads a body. An error that wraps fs.ErrNotExist means that the body is permanently lost.
	Get(ctx context.Context, ref string) ([]byte, error)
}

// ErrNoBody means that a message's body is damaged, or missing from external storage. The message becomes a dead letter.
var ErrNoBody error = largebody.ErrLost

// maxPiecesInFlight limits the pieces of a body that are in flight, so that each arrives before its timeout even on a slow link.
const maxPiecesInFlight = 4

// sizeLimitQueryThreshold is the body size from which each broker is asked, once, for its size limit.
const sizeLimitQueryThreshold = 256 << 10

// fitBody checks the body against the servers' size limit, and stores an oversized body separately if LargeBodies is set.
func (p *Producer) fitBody(ctx context.Context, pc *pendingSend) error {
	if len(pc.body)+len(pc.props) < sizeLimitQueryThreshold && (p.o.externalBodyThreshold == 0 || len(pc.body) < p.o.externalBodyThreshold) {
		return nil
	}
	limit, err := p.c.routes.MaxBodySize(ctx, pc.topic)
	if err != nil {
		return err
	}
	if len(pc.props) > message.MaxProperties { // oversized properties are stored in the body, so they count against its limit
		if len(pc.props) > limit {
			return tooLarge("Message.Properties: %d bytes are more than the %d that the servers take (setting maxMessageSize there)", len(pc.props), limit)
		}
		limit -= len(pc.props)
	}
	limit = min(limit, compress.MaxSize)
	if p.o.externalBodyThreshold > 0 {
		limit = min(limit, p.o.externalBodyThreshold-1)
	}
	if len(pc.body) <= limit {
		return nil
	}
	if !p.o.largeBodies {
		return tooLarge("Message.Body: %d bytes are more than the %d that the servers take (setting maxMessageSize there); the option LargeBodies sends them all the same",
			len(pc.body), limit)
	}
	if len(pc.body) > compress.MaxSize {
		return tooLarge("Message.Body: %d bytes are more than the %d that can be kept apart", len(pc.body), compress.MaxSize)
	}
	return p.storeBodySeparately(ctx, pc)
}

// storeBodySeparately stores the body separately and replaces it in the message with a reference.
func (p *Producer) storeBodySeparately(ctx context.Context, pc *pendingSend) error {
	if pc.sysFlag == 0 { // the body may still be uncompressed, as in a batch
		var err error
		if pc.body, pc.sysFlag, err = compress.Pack(pc.body, compressions[p.o.compression]); err != nil {
			return err
		}
	}
	a := largebody.Reference{ID: pc.id, Size: len(pc.body), Flag: pc.sysFlag}
	var err error
	if store := p.c.o.bodies; store != nil {
		a.Ref, err = store.Put(ctx, pc.id, pc.body)
	} else {
		a.Pieces, err = p.sendPieces(ctx, pc.id, pc.body)
	}
	if err != nil {
		return fmt.Errorf("store the body of a large message: %w", err)
	}
	if pc.body, err = json.Marshal(&a); err != nil {
		return fmt.Errorf("tell where a body is: %w", err)
	}
	pc.sysFlag = 0
	pc.setProperty(propertyExternalBody, strconv.Itoa(a.Size))
	return nil
}

// sendPieces sends a body in pieces, a few at a time.
func (p *Producer) sendPieces(ctx context.Context, id string, body []byte) ([]largebody.Piece, error) {
	n := (len(body) + largebody.PieceSize - 1) / largebody.PieceSize
	pieces := make([]largebody.Piece, n)
	errs, free := make(chan error, n), make(chan struct{}, maxPiecesInFlight)
	i := 0
	for part := range slices.Chunk(body, largebody.PieceSize) {
		at := &pieces[i]
		i++
		pc := p.newPendingSend(&Message{Topic: TopicBodies, Keys: []string{id}, Body: part})
		pc.isBodyPiece = true
		pc.notify = func(s Sent, err error) {
			*at = largebody.Piece{Broker: s.Queue.Broker, Queue: int32(s.Queue.ID), Offset: s.Offset}
			errs <- err
			<-free
		}
		free <- struct{}{} // cannot block forever, because every started send completes
		if err := p.reserveCapacity(ctx, pc); err != nil {
			errs <- err
			<-free
			continue
		}
		p.start(ctx, pc)
	}
	var all []error
	for range n {
		all = append(all, <-errs)
	}
	return pieces, errors.Join(all...)
}

// storedBody reads a body from the application's store.
func (c *Client) storedBody(ctx context.Context, ref string) ([]byte, error) {
	if c.o.bodies == nil {
		return nil, invalid("the body is in a store outside of the servers: this client needs the option WithBodyStore")
	}
	return c.o.bodies.Get(ctx, ref)
}

// pullPiece reads one record of [TopicBodies].
func (c *Client) pullPiece(ctx context.Context, at largebody.Piece) ([]byte, error) {
	topic := c.o.ns.Wrap(TopicBodies)
	b, err := c.routes.Of(ctx, topic, at.Broker)
	if errors.Is(err, ErrNoTopic) {
		return nil, errors.Join(ErrNoBody, err)
	}
	if err != nil {
		return nil, err
	}
	return fetch.Record(ctx, b, admin.ConsumerGroup, topic, at.Queue, at.Offset)
}
