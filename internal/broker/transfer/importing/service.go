package importing

import (
	"context"
	"fmt"
	"iter"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// actor is how the log names an import.
const actor = "import"

// Sources are the dependencies of a [Service].
type Sources struct {
	Store        *store.Store
	Records      *records.Store
	Sending      *sending.Service
	Search       *search.Service
	Timers       *timers.Service
	Transactions *transactions.Service
}

// Service stores the messages of another broker. Its methods may block.
type Service struct{ Sources }

// New creates the service.
func New(s Sources) *Service { return &Service{s} }

// enter begins an operation that writes. The next operation finds all entries that were submitted with the returned context applied or refused.
func (s *Service) enter(ctx context.Context) (context.Context, *records.Transfer, error) {
	t, err := s.Records.BeginTransfer(ctx)
	if err != nil {
		return nil, nil, err
	}
	return t.Uninterrupted(ctx), t, nil
}

// sizeOf is an upper bound of what a record and the commands for it add to an entry.
func sizeOf(rec *message.Record) int { return len(rec.Body) + 2*sending.RecordOverhead }

// parse yields the records of a source as they are stored here, each in the same variable. After an error it ends.
func parse(raw []byte) iter.Seq2[*message.Record, error] {
	return func(yield func(*message.Record, error) bool) {
		for rec := new(message.Record); len(raw) > 0; {
			n, err := rec.Parse(raw)
			if err == nil {
				err = rec.CheckBody()
			}
			if err == nil {
				normalize(rec)
				err = rec.Check()
			}
			if err != nil {
				yield(nil, refusal.New(refusal.MessageIllegal, "%s cannot be read: %v", describe(rec), err))
				return
			}
			raw = raw[n:]
			if !yield(rec, nil) {
				return
			}
		}
	}
}

// normalize removes the data that has a meaning only in the source's log. Clients identify a message without a unique key by its position
// in that log, so the position becomes the message's unique key.
func normalize(rec *message.Record) {
	rec.PreparedOffset = 0
	var hasKey, hasOffsets bool
	for name := range message.Properties(rec.Properties) {
		hasKey, hasOffsets = hasKey || string(name) == message.PropertyUniqueKey, hasOffsets || string(name) == message.PropertyMultiQueueOffset
	}
	if hasOffsets {
		rec.Properties = message.AppendWithout(nil, rec.Properties, message.PropertyMultiQueueOffset)
	}
	if hasKey {
		return
	}
	props := message.AppendPropertyAt(append([]byte(nil), rec.Properties...), 0, message.PropertyUniqueKey, message.AppendOffsetID(nil, rec.StoreHost, rec.Position))
	if len(props) <= message.MaxProperties {
		rec.Properties = props
	}
}

func has(rec *message.Record, name string) bool {
	_, ok := message.Property(rec.Properties, name)
	return ok
}

func property(rec *message.Record, name string) string {
	value, _ := message.Property(rec.Properties, name)
	return string(value)
}

func describe(rec *message.Record) string {
	return fmt.Sprintf("the source's message %d of queue %d of topic %.255s", rec.QueueOffset, rec.QueueID, rec.Topic)
}
