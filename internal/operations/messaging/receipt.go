package messaging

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

// Ack says that a group is done with messages. A repeat succeeds. If a receipt is over, that is the error, and the others count all the same.
func (s *Service) Ack(ctx context.Context, c *broker.Caller, group, topic string, receipts []string) error {
	session, err := s.consumer(c, group, topic)
	parsed := make([]popping.Receipt, len(receipts))
	for i := 0; i < len(receipts) && err == nil; i++ {
		parsed[i], err = ParseReceipt(group, topic, receipts[i])
	}
	if err != nil {
		return err
	}
	return session.Ack(ctx, parsed...)
}

// ChangeInvisible has a message come again so long from now, and gives its new receipt.
func (s *Service) ChangeInvisible(ctx context.Context, c *broker.Caller, group, topic, receipt string, d time.Duration) (string, error) {
	session, err := s.consumer(c, group, topic)
	r, malformed := ParseReceipt(group, topic, receipt)
	if err := cmp.Or(err, malformed); err != nil {
		return "", err
	}
	r, err = session.ChangeInvisible(ctx, r, d)
	return FormatReceipt(&r), err
}
