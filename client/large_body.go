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

// maxBodyPiecesInFlight limits how many pieces of one large body are sent at the same time, so that each piece arrives before its timeout
// even on a slow network.
const maxBodyPiecesInFlight = 4

// sizeLimitLookupThreshold is the message size from which the producer asks the brokers for their maximum message size. Each broker is
// asked once.
const sizeLimitLookupThreshold = 256 << 10

// enforceBodySizeLimit checks a message body against the servers' size limit. A larger body is stored separately if LargeBodies is set, and
// is otherwise rejected with ErrTooLarge.
func (p *Producer) enforceBodySizeLimit(ctx context.Context, send *pendingSend) error {
	if len(send.body)+len(send.props) < sizeLimitLookupThreshold && (p.o.externalBodyThreshold == 0 || len(send.body) < p.o.externalBodyThreshold) {
		return nil
	}
	limit, err := p.c.routes.MaxBodySize(ctx, send.topic)
	if err != nil {
		return err
	}
	// The server stores oversized properties inside the body, so they count against the body's size limit.
	if len(send.props) > message.MaxProperties {
		if len(send.props) > limit {
			return tooLargeErrorf("Message.Properties: %d bytes are more than the %d that the servers take (setting maxMessageSize there)", len(send.props), limit)
		}
		limit -= len(send.props)
	}
	limit = min(limit, compress.MaxSize)
	if p.o.externalBodyThreshold > 0 {
		limit = min(limit, p.o.externalBodyThreshold-1)
	}
	if len(send.body) <= limit {
		return nil
	}
	if !p.o.largeBodies {
		return tooLargeErrorf("Message.Body: %d bytes are more than the %d that the servers take (setting maxMessageSize there); the option LargeBodies sends them all the same",
			len(send.body), limit)
	}
	if len(send.body) > compress.MaxSize {
		return tooLargeErrorf("Message.Body: %d bytes are more than the %d that can be kept apart", len(send.body), compress.MaxSize)
	}
	return p.storeBodySeparately(ctx, send)
}

// storeBodySeparately writes a large body to the BodyStore or to the topic TopicBodies, and replaces the body in the message with a
// reference.
func (p *Producer) storeBodySeparately(ctx context.Context, send *pendingSend) error {
	if send.sysFlag == 0 { // compress the body if that has not happened yet, as for a message in a batch
		var err error
		if send.body, send.sysFlag, err = compress.Pack(send.body, compressionSysFlags[p.o.compression]); err != nil {
			return err
		}
	}
	a := largebody.Reference{ID: send.id, Size: len(send.body), Flag: send.sysFlag}
	var err error
	if store := p.c.o.bodies; store != nil {
		a.Ref, err = store.Put(ctx, send.id, send.body)
	} else {
		a.Pieces, err = p.sendBodyPieces(ctx, send.id, send.body)
	}
	if err != nil {
		return fmt.Errorf("store the body of a large message: %w", err)
	}
	if send.body, err = json.Marshal(&a); err != nil {
		return fmt.Errorf("tell where a body is: %w", err)
	}
	send.sysFlag = 0
	send.setProperty(propertyExternalBody, strconv.Itoa(a.Size))
	return nil
}

// sendBodyPieces splits a large body into pieces, sends each as a message to the topic TopicBodies, and returns where the pieces are
// stored.
func (p *Producer) sendBodyPieces(ctx context.Context, id string, body []byte) ([]largebody.Piece, error) {
	n := (len(body) + largebody.PieceSize - 1) / largebody.PieceSize
	pieces := make([]largebody.Piece, n)
	errs, free := make(chan error, n), make(chan struct{}, maxBodyPiecesInFlight)
	i := 0
	for part := range slices.Chunk(body, largebody.PieceSize) {
		at := &pieces[i]
		i++
		send := p.newPendingSend(&Message{Topic: TopicBodies, Keys: []string{id}, Body: part})
		send.isBodyPiece = true
		send.notify = func(s Sent, err error) {
			*at = largebody.Piece{Broker: s.Queue.Broker, Queue: int32(s.Queue.ID), Offset: s.Offset}
			errs <- err
			<-free
		}
		free <- struct{}{} // wait for a free slot; each piece frees its slot when its send succeeds or fails
		if err := p.reserveInFlightQuota(ctx, send); err != nil {
			errs <- err
			<-free
			continue
		}
		p.startAsyncSend(ctx, send)
	}
	var all []error
	for range n {
		all = append(all, <-errs)
	}
	return pieces, errors.Join(all...)
}

// readFromBodyStore reads a large body from the store that was given to WithBodyStore.
func (c *Client) readFromBodyStore(ctx context.Context, ref string) ([]byte, error) {
	if c.o.bodies == nil {
		return nil, invalidErrorf("the body is in a store outside of the servers: this client needs the option WithBodyStore")
	}
	return c.o.bodies.Get(ctx, ref)
}

// pullBodyPiece reads one piece of a large body from the topic [TopicBodies].
func (c *Client) pullBodyPiece(ctx context.Context, at largebody.Piece) ([]byte, error) {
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
