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

// TopicBodies is where bodies lie that are too large for a message, in pieces. See [LargeBodies].
const TopicBodies = "METAQ_BODIES"

const propertyApart = largebody.Property

// BodyStore keeps large bodies outside of the servers: see [WithBodyStore], and package client/bodies for folders and S3. It never deletes; that
// is up to whoever runs it, after the time for which servers keep messages.
type BodyStore interface {
	// Put stores a body under a message's id and gives a reference to it, which travels in place of the body.
	Put(ctx context.Context, id string, body []byte) (ref string, err error)
	// Get reads a body. An error that wraps fs.ErrNotExist says that it is gone for good.
	Get(ctx context.Context, ref string) ([]byte, error)
}

// ErrNoBody says that the body of a message is damaged, or gone from where it was kept apart: the message is a dead letter.
var ErrNoBody error = largebody.ErrLost

// piecesAtOnce are on their way: each has to arrive before its time is over, on a slow line too.
const piecesAtOnce = 4

// learnFrom is from what size of a body on the brokers are asked, once each, how much they take.
const learnFrom = 256 << 10

// fitBody makes sure that the servers take the body of a parcel: one that is too large is kept apart, if the producer may do that.
func (p *Producer) fitBody(ctx context.Context, pc *parcel) error {
	if len(pc.body)+len(pc.props) < learnFrom && (p.o.apartAt == 0 || len(pc.body) < p.o.apartAt) {
		return nil
	}
	limit, err := p.c.routes.Largest(ctx, pc.topic)
	if err != nil {
		return err
	}
	if len(pc.props) > message.MaxProperties { // they are stored with the body
		if len(pc.props) > limit {
			return tooLarge("Message.Properties: %d bytes are more than the %d that the servers take (setting maxMessageSize there)", len(pc.props), limit)
		}
		limit -= len(pc.props)
	}
	limit = min(limit, compress.MaxSize)
	if p.o.apartAt > 0 {
		limit = min(limit, p.o.apartAt-1)
	}
	if len(pc.body) <= limit {
		return nil
	}
	if !p.o.large {
		return tooLarge("Message.Body: %d bytes are more than the %d that the servers take (setting maxMessageSize there); the option LargeBodies sends them all the same",
			len(pc.body), limit)
	}
	if len(pc.body) > compress.MaxSize {
		return tooLarge("Message.Body: %d bytes are more than the %d that can be kept apart", len(pc.body), compress.MaxSize)
	}
	return p.putApart(ctx, pc)
}

// putApart stores a body elsewhere and puts its place into the message.
func (p *Producer) putApart(ctx context.Context, pc *parcel) error {
	if pc.sysFlag == 0 { // batches have plain members, so it may not be compressed yet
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
	pc.set(propertyApart, strconv.Itoa(a.Size))
	return nil
}

// sendPieces sends a body in pieces, a few at a time.
func (p *Producer) sendPieces(ctx context.Context, id string, body []byte) ([]largebody.Piece, error) {
	n := (len(body) + largebody.PieceSize - 1) / largebody.PieceSize
	pieces := make([]largebody.Piece, n)
	errs, free := make(chan error, n), make(chan struct{}, piecesAtOnce)
	i := 0
	for part := range slices.Chunk(body, largebody.PieceSize) {
		at := &pieces[i]
		i++
		pc := p.parcel(&Message{Topic: TopicBodies, Keys: []string{id}, Body: part})
		pc.piece = true
		pc.notify = func(s Sent, err error) {
			*at = largebody.Piece{Broker: s.Queue.Broker, Queue: int32(s.Queue.ID), Offset: s.Offset}
			errs <- err
			<-free
		}
		free <- struct{}{} // every one that was started ends
		if err := p.enter(ctx, pc); err != nil {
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
