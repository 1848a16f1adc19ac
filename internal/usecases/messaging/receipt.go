package messaging

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
)

// parseReceipt reports a malformed receipt as an invalid parameter.
func parseReceipt(group, topic, text string) (popping.Receipt, error) {
	r, err := popping.ParseReceipt(group, topic, text)
	if errors.Is(err, popping.ErrNoReceipt) {
		return r, invalid("%.100q is no receipt", text)
	}
	return r, err
}

// Ack acknowledges messages for a group, and is idempotent. An expired receipt is returned as the error, but the other receipts are still
// acknowledged.
func (s *Service) Ack(ctx context.Context, c *broker.Caller, group, topic string, receipts []string) error {
	session, err := s.consumer(c, group, topic)
	if err != nil {
		return err
	}
	var foreign error
	parsed := make([]popping.Receipt, 0, len(receipts))
	for _, text := range receipts {
		switch r, err := parseReceipt(group, topic, text); {
		case err == nil:
			parsed = append(parsed, r)
		case refusal.Of(err).Reason == refusal.BadReceipt:
			foreign = err
		default:
			return err
		}
	}
	return cmp.Or(session.Ack(ctx, parsed...), foreign)
}

// ChangeInvisible sets a message to become visible again after d, and returns its new receipt. An error text marks the attempt as failed.
func (s *Service) ChangeInvisible(ctx context.Context, c *broker.Caller, group, topic, receipt string, d time.Duration, errorText string) (string, error) {
	session, err := s.consumer(c, group, topic)
	r, malformed := parseReceipt(group, topic, receipt)
	if err := cmp.Or(err, malformed); err != nil {
		return "", err
	}
	r, err = session.Fail(ctx, gateway.Renewal{Receipt: r, Invisible: d, Report: failure.Report{Error: failure.Clean(errorText)}})
	return r.Text(), err
}
