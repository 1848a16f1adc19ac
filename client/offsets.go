package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// stored gives the committed offset, or −1. With young, a group that has none is told 0 if the queue's first message is young.
func (l *lane) stored(ctx context.Context, young bool) (int64, error) {
	switch {
	case l.m.file != nil:
		return l.m.file.Get(l.key), nil
	case !l.m.onServer():
		return -1, nil
	}
	if err := l.m.vetBroker(ctx, l.b); err != nil {
		return 0, err
	}
	at, err := l.offset(ctx, protocol.ReqQueryConsumerOffset, &protocol.QueryConsumerOffsetRequest{
		ConsumerGroup: []byte(l.m.group), Topic: []byte(l.key.Topic), QueueId: l.key.QueueId,
		SetZeroIfNotFound: young, Bname: []byte(l.b.Name), Lo: true,
	})
	if cluster.Answered(err, protocol.RespQueryNotFound) {
		return -1, nil
	}
	return at, err
}

// onServer tells whether the servers keep the progress of m.
func (m *member) onServer() bool { return m.file == nil && (!m.o.broadcast || m.o.progressServer) }

// earliest asks for the oldest message that the queue has.
func (l *lane) earliest(ctx context.Context) (int64, error) {
	return l.offset(ctx, protocol.ReqGetMinOffset, &protocol.GetMinOffsetRequest{
		Topic: []byte(l.key.Topic), QueueId: l.key.QueueId, Bname: []byte(l.b.Name), Lo: true,
	})
}

// bound asks for the end of the queue.
func (l *lane) bound(ctx context.Context) (int64, error) {
	return l.offset(ctx, protocol.ReqGetMaxOffset, &protocol.GetMaxOffsetRequest{
		Topic: []byte(l.key.Topic), QueueId: l.key.QueueId, Committed: true, Bname: []byte(l.b.Name), Lo: true,
	})
}

// at asks for the first message that was stored at a time or later.
func (l *lane) at(ctx context.Context, t time.Time) (int64, error) {
	return l.offset(ctx, protocol.ReqSearchOffsetByTimestamp, &protocol.SearchOffsetRequest{
		Topic: []byte(l.key.Topic), QueueId: l.key.QueueId, Timestamp: t.UnixMilli(), Bname: []byte(l.b.Name), Lo: true,
	})
}

// offset asks the broker for a number. All answers to such questions have the same field.
func (l *lane) offset(ctx context.Context, code int32, h cluster.Header) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, l.b.Patience())
	defer cancel()
	answer, err := l.b.Ask(ctx, code, h)
	if err != nil {
		return 0, err
	}
	var r protocol.GetMaxOffsetResponse
	if err := r.Decode(&answer.Ext); err != nil {
		return 0, fmt.Errorf("read answer of %s: %w", l.b.Name, err)
	}
	return r.Offset, nil
}

// all gives the lanes that are ours.
func (m *member) all() []*lane {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.lanes))
}

// offsetsReset follows an administrator who has reset the offsets of a group.
func (c *Client) offsetsReset(cmd *protocol.Command) {
	var h protocol.ResetOffsetRequest
	var body protocol.ResetOffsetBody
	err := errors.Join(h.Decode(&cmd.Ext), protocol.ParseJSON(cmd.Body, &body))
	if err != nil {
		c.o.log.Warn("a server resets offsets in a way that is not understood", "error", err)
		return
	}
	m := c.member(h.Group)
	if m == nil {
		return
	}
	for _, l := range m.all() {
		if to, ok := body.OffsetTable[l.key]; ok && to != math.MaxInt64 {
			c.o.log.Info("an administrator has reset the offset of a queue", "queue", l.queue, "to", to)
			l.move(to)
			l.pull()
		}
	}
}
