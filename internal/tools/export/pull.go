package export

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/largebody"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const (
	pullsAtOnce  = 4 // of a shard
	pullMessages = 1024
	// maxPullDelay is how long a server may keep a pull waiting for a rate limit or a breaker.
	maxPullDelay = 10 * time.Second
	pullPause    = 100 * time.Millisecond
)

// pull reads from an offset that the queue has had. It returns records, or says that the queue has none there any more.
func (e *Exporter) pull(ctx context.Context, q admin.Queue, offset int64, n int) (admin.Records, error) {
	group := cmp.Or(e.Group, admin.ConsumerGroup)
	for {
		r, err := e.client.PullRecords(ctx, group, q, offset, n, maxPullDelay)
		switch refusal, refused := errors.AsType[*admin.Error](err); {
		case refused && refusal.Code == protocol.RespSystemBusy:
		case err != nil, len(r.Bytes) > 0, offset < r.Min, offset >= r.Max, r.Next > offset && !r.Moved:
			return r, err
		case r.Moved: // somebody has reset the group, which a pull from there ends; the plans alone say where the export is
			if _, err := e.client.PullRecords(ctx, group, q, r.Next, 1, 0); err != nil {
				return r, err
			}
		}
		select {
		case <-ctx.Done():
			return r, context.Cause(ctx)
		case <-time.After(pullPause):
		}
	}
}

// storeTime returns the time, in ms, and the offset of the first message at or after an offset; 0 if the offset is not below end, or has no message.
func (e *Exporter) storeTime(ctx context.Context, q admin.Queue, offset, end int64) (stored, found int64, err error) {
	if offset >= end {
		return 0, 0, nil
	}
	pulled, err := e.pull(ctx, q, offset, 1)
	if err != nil || len(pulled.Bytes) == 0 {
		return 0, 0, err
	}
	var r message.Record
	_, err = r.Parse(pulled.Bytes)
	return r.StoreTime, int64(r.QueueOffset), err
}

// pullPiece reads a part of a large body.
func (e *Exporter) pullPiece(ctx context.Context, at largebody.Piece) ([]byte, error) {
	r, err := e.client.PullRecords(ctx, admin.ConsumerGroup, admin.Queue{Topic: largebody.Topic, Broker: at.Broker, ID: at.Queue}, at.Offset, 1, 0)
	if refusal, refused := errors.AsType[*admin.Error](err); refused && refusal.Code == protocol.RespTopicNotExist {
		return nil, nil
	}
	if err == nil && len(r.Bytes) == 0 && r.Min <= at.Offset && at.Offset < r.Max {
		return nil, errors.New("the server has a piece, but a limit holds it back")
	}
	return r.Bytes, err
}
