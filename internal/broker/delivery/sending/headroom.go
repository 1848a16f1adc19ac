package sending

import (
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// A producer may use all the property bytes of a record, and the broker adds its own on the way through transactions, delays, retries and pops.
// If they do not fit, it omits the informative ones, then the unique key that it would generate. A retry that still does not fit becomes a dead
// letter with the original properties. A new message that still does not fit is split, if its protocol allows that: see overflow.go.

// Sizes in bytes.
const (
	// commitReserve is the most by which the commit of a delayed half message is larger: TIMER_OUT_MS replaces the transaction ID.
	commitReserve = 8
	// CopyOverhead is an upper bound of the bytes that a copy and its command take besides body and properties.
	CopyOverhead = 1 << 10
)

// informative are the properties that brokers and consumers add, and that nothing depends on.
var informative = []string{
	message.PropertyRegion, message.PropertyTraceOn, message.PropertyCluster, message.PropertyOriginMessageID,
	message.PropertyTransactionID, message.PropertyTransactionChecks, message.PropertyTimerEnqueueMs, message.PropertyTimerDequeueMs,
	message.PropertyFirstPopTime, message.PropertyOriginGroup, message.PropertyMinOffset, message.PropertyMaxOffset, message.PropertyConsumeStartTime,
	message.PropertyDLQReason, message.PropertyDLQTime, message.PropertyDLQClient, message.PropertyDLQAttempts, message.PropertyError, message.PropertyErrorKind,
}

// withoutInformative returns the properties without the informative ones.
func withoutInformative(props []byte) []byte {
	return message.AppendWithout(nil, props, informative...)
}

// Fitting returns props if they fit into a record, at least without the informative ones, and otherwise the properties of rec. It is for a
// copy that is not delayed.
func Fitting(props []byte, rec *message.Record) []byte {
	if len(props) > message.MaxProperties && len(withoutInformative(props)) > message.MaxProperties {
		return rec.Properties
	}
	return props
}

// ErrPropertiesTooLarge says that the properties of a copy do not fit into a record.
var ErrPropertiesTooLarge = refusal.New(refusal.MessageIllegal, "the properties have more than %d bytes with those that the broker has to add", message.MaxProperties)

// checkProperties refuses properties that do not fit into a record.
func checkProperties(props []byte) error {
	if len(props) <= message.MaxProperties {
		return nil
	}
	return propertiesTooLarge(len(props))
}

func propertiesTooLarge(size int) error {
	return refusal.New(refusal.MessageIllegal, "the properties have %d bytes, the limit is %d", size, message.MaxProperties)
}

// additionsTooLarge refuses a new message whose required broker properties exceed the limit by excess bytes.
func additionsTooLarge(excess int) error {
	return refusal.New(refusal.MessageIllegal, "the properties leave no space for those that a delay, a transaction or light queues need: "+
		"the limit is %d bytes in all; shorten them by %d bytes", message.MaxProperties, excess)
}

// isCopy reports whether a message was accepted before: the broker forwards it, or a consumer sends it back.
func (r *Request) isCopy(d *destination) bool {
	return r.internal || r.dead != "" || message.IsRetryTopic(d.topic.Name)
}

// checkCopy refuses a message of the broker's own that fits into no batch any more: those that are stored with it would fail too.
func (p *Pass) checkCopy(r *Request) error {
	if size, limit := r.size(), p.store.Shard.MaxBatch(); size > limit {
		return refusal.New(refusal.MessageIllegal, "the message needs %d bytes, and the limit has become %d since it was stored (ring-bytes / 8): "+
			"it is kept, and goes on after a start with a larger ring-bytes", size, limit)
	}
	return nil
}

// addLean repeats add with fewer broker properties, after they exceeded the limit by excess bytes.
// For a copy it may return ErrPropertiesTooLarge.
func (p *Pass) addLean(r *Request, d *destination, queueID int32, info *scanned, park *parking, excess int) (Ticket, error) {
	switch {
	case !r.lean:
		r.lean = true
	case !r.keyless && info.keyLen == 0 && !park.on(): // recalls and transaction decisions need the key
		r.keyless = true
	case r.isCopy(d):
		fewer := withoutInformative(r.Properties)
		if len(fewer) >= len(r.Properties) {
			return Ticket{}, ErrPropertiesTooLarge
		}
		r.Properties, *info = fewer, scan(fewer)
	case r.LargeProperties:
		var err error
		if r, err = p.splitOne(r); err != nil {
			return Ticket{}, err
		}
		*info = scan(r.Properties)
	default:
		return Ticket{}, additionsTooLarge(excess)
	}
	return p.add(r, d, queueID, info, park)
}

// size returns an upper bound of the bytes that a copy takes in a batch.
func (r *Request) size() int { return len(r.Body) + len(r.Properties) + CopyOverhead }
