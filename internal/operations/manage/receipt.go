package manage

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/popping"
)

// receiptForm has the shard, the kind of topic, the queue, time and invisible time, the offsets, and whether it was in order.
const receiptForm = "%s %d %d %d %d %d %d %t"

// FormatReceipt is a receipt as clients get it: without group and topic, and safe in a URL.
func FormatReceipt(r *popping.Receipt) string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, receiptForm, r.Broker, r.Kind, r.Queue, r.Time, r.Invisible, r.Base, r.Bits, r.Order))
}

// ParseReceipt undoes that.
func ParseReceipt(group, topic, text string) (popping.Receipt, error) {
	r := popping.Receipt{Group: []byte(group), Topic: []byte(topic)}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil {
		_, err = fmt.Sscanf(string(raw), receiptForm, &r.Broker, &r.Kind, &r.Queue, &r.Time, &r.Invisible, &r.Base, &r.Bits, &r.Order)
	}
	if err != nil || r.Bits == 0 {
		return r, invalid("%.100q is no receipt", text)
	}
	return r, nil
}

var ackOp = Define("ack", func(ctx context.Context, s Shard, receipts []popping.Receipt) (done struct{}, _ error) {
	return done, s.Ack(ctx, s.Caller, receipts...)
})

// Ack says that a group is done with messages. A repeat succeeds. If a receipt is over, that is the error, and the others count all the same.
func (m *Service) Ack(ctx context.Context, c *broker.Caller, group, topic string, receipts []string) (err error) {
	if err := c.Require(clientRole(c)); err != nil {
		return err
	}
	byShard := map[string][]popping.Receipt{}
	for _, text := range receipts {
		r, err := ParseReceipt(group, topic, text)
		if err != nil {
			return err
		}
		byShard[string(r.Broker)] = append(byShard[string(r.Broker)], r)
	}
	for name, list := range byShard {
		_, refused := ackOp.On(ctx, m, c, name, list)
		err = cmp.Or(err, refused)
	}
	return err
}

type renewal struct {
	Receipt   popping.Receipt
	Invisible time.Duration
}

var renewOp = Define("change-invisible", func(ctx context.Context, s Shard, in renewal) (string, error) {
	r, err := s.ChangeInvisible(ctx, s.Caller, in.Receipt, in.Invisible)
	return FormatReceipt(&r), err
})

// ChangeInvisible has a message come again so long from now, and gives its new receipt.
func (m *Service) ChangeInvisible(ctx context.Context, c *broker.Caller, group, topic, receipt string, d time.Duration) (string, error) {
	r, err := ParseReceipt(group, topic, receipt)
	if err := cmp.Or(c.Require(clientRole(c)), err); err != nil {
		return "", err
	}
	return renewOp.On(ctx, m, c, string(r.Broker), renewal{r, d})
}
