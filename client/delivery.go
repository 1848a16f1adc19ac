package client

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/metaqio/metaq/internal/base/largebody"
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/message"
)

// parseDelivery decodes one stored record into a Delivery.
func parseDelivery(b []byte) (*Delivery, error) {
	var r message.Record
	if _, err := r.Parse(b); err != nil {
		return nil, fmt.Errorf("read message: %w", err)
	}
	d := new(Delivery)
	d.fillFromRecord(&r)
	d.Topic = string(r.Topic)
	return d, nil
}

// fillFromRecord copies a record's fields into d, except the topic, which the caller knows.
func (d *Delivery) fillFromRecord(r *message.Record) {
	if len(r.Body) >= overflow.MinBytes {
		r = overflow.Whole(r)
	}
	d.Queue.ID = int(r.QueueID)
	d.Body, d.props, d.Offset, d.position = r.Body, r.Properties, int64(r.QueueOffset), int64(r.Position)
	d.Attempt, d.Flag, d.sysFlag = int(r.ReconsumeTimes)+1, r.Flag, r.SysFlag
	d.born, d.stored, d.retried = r.BornTime, r.StoreTime, r.ReconsumeTimes
}

// sharesProperties reports whether two messages of one answer are packed with the same properties and system flags.
func (d *Delivery) sharesProperties(other *Delivery) bool {
	return len(d.props) > 0 && len(other.props) > 0 && &d.props[0] == &other.props[0]
}

// restoreBody sets Body to the bytes that the producer sent. It downloads a body that is stored separately, and decompresses a compressed
// body.
func (d *Delivery) restoreBody(ctx context.Context, c *Client) error {
	if d.raw != nil || largebody.Plain(d.sysFlag, d.props) {
		return nil
	}
	body, err := largebody.Reader{Pull: c.pullBodyPiece, Get: c.readFromBodyStore}.Open(ctx, d.Body, d.sysFlag, d.props)
	if err == nil {
		d.raw, d.Body = d.Body, body
	}
	return err
}

// panicError is the error for a handler's panic.
type panicError struct {
	value any
	stack []byte
}

func (p *panicError) Error() string { return fmt.Sprintf("panic: %v\n%s", p.value, p.stack) }

// guarded calls fn, and returns a panic in fn as an error.
// The name must stay: the console, also that of released servers, finds handlers in a stack dump by this name.
func guarded(fn func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &panicError{v, debug.Stack()}
		}
	}()
	return fn()
}
