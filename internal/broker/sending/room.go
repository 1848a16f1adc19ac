package sending

import (
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/message"
)

// A message gains properties on its way through transactions, delays, retries and pops to the dead letters. So producers may not
// use all that a record takes. A copy that is too large all the same, of a message that an older version took, goes without the
// properties that only inform; if that is not enough, it is a dead letter as it is.

// Sizes in bytes.
const (
	// maxSentProperties is the limit for producers. The rest holds what is added, with the longest names.
	maxSentProperties = 31 << 10
	// keyRoom is how long a unique key may be that a half message repeats within that rest.
	keyRoom = 64
	// CopyRoom is more than a copy takes besides body and properties, with the command that goes with it.
	CopyRoom = 1 << 10
)

// informative are the properties that brokers and consumers add, and that nothing depends on.
var informative = []string{
	message.PropertyRegion, message.PropertyTraceOn, message.PropertyCluster, message.PropertyOriginMessageID,
	message.PropertyTransactionID, message.PropertyTransactionChecks, message.PropertyTimerEnqueueMs, message.PropertyTimerDequeueMs,
	message.PropertyFirstPopTime, message.PropertyOriginGroup, message.PropertyMinOffset, message.PropertyMaxOffset, message.PropertyConsumeStartTime,
	message.PropertyDLQReason, message.PropertyDLQTime, message.PropertyDLQClient, message.PropertyDLQAttempts,
}

// lean are properties without the informative ones.
func lean(props []byte) []byte { return message.AppendWithout(nil, props, informative...) }

// Fitting are the properties for a copy of a record that does not wait: those that it is to have, or else the record's own.
func Fitting(props []byte, rec *message.Record) []byte {
	if len(props) > message.MaxProperties && len(lean(props)) > message.MaxProperties {
		return rec.Properties
	}
	return props
}

// ErrNoRoom says that the properties of a copy do not fit into a record.
var ErrNoRoom = refusal.New(refusal.MessageIllegal, "the properties have more than %d bytes with those that the broker has to add", message.MaxProperties)

// checkProperties refuses the properties of a new message that would leave no room. Its offsets in so many light queues count too.
func checkProperties(props []byte, info *scanned, lights int) error {
	size := len(props) + lights*(message.LightOffset+1)
	if info.half {
		size += max(info.keyLen-keyRoom, 0)
	}
	if size <= maxSentProperties {
		return nil
	}
	return propertiesTooLarge(size)
}

func propertiesTooLarge(size int) error {
	return refusal.New(refusal.MessageIllegal, "the properties have %d bytes, the limit is %d: the rest of the %d of a message is kept for retries, delays and transactions",
		size, maxSentProperties, message.MaxProperties)
}

// isCopy says whether a message was accepted before: the broker passes it on, or a consumer gives it back.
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

// addLean is add for a message whose properties are too full, without the informative ones; it may be ErrNoRoom.
func (p *Pass) addLean(r *Request, d *destination, queueID int32, info *scanned, park *parking) (Ticket, error) {
	if r.lean {
		return Ticket{}, ErrNoRoom
	}
	r.Properties, r.lean = lean(r.Properties), true
	*info = scan(r.Properties)
	return p.add(r, d, queueID, info, park)
}

// size is more than a copy takes of a batch, in bytes.
func (r *Request) size() int { return len(r.Body) + len(r.Properties) + CopyRoom }
