package sending

import (
	"bytes"
	"net/netip"
	"slices"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Request is a message, or a batch of messages, to be stored. The slices are not kept.
type Request struct {
	Topic         []byte
	Producer      []byte // its group; empty in a protocol that has none
	DefaultTopic  []byte // template when the topic has to be made
	DefaultQueues int32
	QueueID       int32 // negative: any
	SysFlag, Flag int32
	BornTime      int64 // ms; 0: now
	Reconsumed    int32
	// MaxReconsume overrides the group's limit when the message goes to a retry topic; negative: it does not.
	MaxReconsume int32
	Batch        bool    // Body contains several messages, see message.BatchReader
	Merged       bool    `cbor:"-"` // the members of the batch were sent as single messages, see Sent.Mergeable
	Queues       []int32 `cbor:"-"` // of each member of a merged batch, if they differ; QueueID is the largest then
	BornTimes    []int64 `cbor:"-"` // of each member of a batch; replaces BornTime
	SentBytes    int     `cbor:"-"` // of a batch as its client has compressed it; 0: not known
	Properties   []byte  // "name\1value\2…"
	Body         []byte
	// LargeProperties is set by [Request.AllowLargeProperties].
	LargeProperties bool `cbor:",omitempty"`
	Follows         bool `cbor:",omitempty"` // see admission.Load

	// What follows is set by the broker.
	Caller              *clients.Caller // nil: it sends the message itself
	BornHost, StoreHost netip.AddrPort

	dead     string           // why it goes to a dead-letter topic instead; "" when it does not
	internal bool             // the broker itself sends it: limits for clients do not count
	Arrived  bool             // its delay is over
	Resumed  bool             // an internal one: it is a half message again
	Sender   txn.Sender       // of one that is resumed
	Prepared message.Position // of the half message that is committed; 0: none is
	Parked   message.Position `cbor:"-"` // of the delayed or half message that this is the copy of; 0: it is none
	lean     bool             // the informative properties do not fit
	keyless  bool             // there is no space for a generated unique key
	repeated bool             // its messages are stored, and are sent again to find the originals of their duplicates
	accepted int64            // ms, when a spool has taken it; 0: none has
	Drains   bool             // it is stored with an acknowledgement, so a shard that is being removed takes it
	Atomic   bool             `cbor:"-"` // it is one of several in a transaction, whose owner calls Pass.ChargeParents
	Reply    bool             // it is for a client first, so it goes on when nothing can be stored
}

// Full reports whether a request does not fit into the pass's batch any more. The caller then has to end the pass and begin a new one.
func (p *Pass) Full(r *Request) bool {
	size := len(p.tx.Batch.Records) + len(p.tx.Batch.Commands)
	if size == 0 {
		return false
	}
	size += len(r.Body) + RecordOverhead
	if r.LargeProperties {
		size += len(r.Properties) + overflow.MinBytes
	}
	if r.Batch {
		size += len(r.Body) / memberMin * (memberOverhead + len(r.Topic))
	}
	return size > p.store.Shard.MaxBatch()
}

// StoredBytes is an upper bound of the records that so many members of a batch, with so many bytes together, become.
func StoredBytes(topic string, members, bytes int) int {
	return bytes + members*(memberOverhead-memberMin+len(topic))
}

// Sizes in bytes for Full.
const (
	RecordOverhead = 48 << 10 // upper bound of a record's size without its body
	memberMin      = 22       // smallest size of a batch member
	memberOverhead = 160      // upper bound of a member's record without body, properties and topic
)

// Send puts messages into the pass's batch. They are stored once the batch is done. ErrCold: see [Service.Send].
func (p *Pass) Send(admitted admission.AdmittedSend, r *Request) (Ticket, error) {
	if p.sender = admitted.Sender(); p.sender == nil && !r.internal && !r.repeated {
		return Ticket{}, errNotAdmitted
	}
	if why := p.store.Refusing.Load(); why != nil && !r.internal && !r.Reply {
		return Ticket{}, why
	}
	if p.version != p.tx.Version {
		p.refresh()
	}
	p.tx.Batch.Epoch = p.windows.Epoch()
	d, err := p.destination(r)
	if err != nil {
		return Ticket{}, err
	}
	if why := p.retainedRefusal(d); why != nil && !r.internal {
		return Ticket{}, why
	}
	queueID, err := p.chooseQueue(r, d)
	if err != nil {
		return Ticket{}, err
	}
	if len(r.Body) > p.tx.Config.MaxMessageBytes && !r.internal {
		return Ticket{}, refusal.New(refusal.MessageIllegal, "the message body has %d bytes, the limit is %d (maxMessageSize, max-message-bytes)", len(r.Body), p.tx.Config.MaxMessageBytes)
	}
	if r.SysFlag&message.FlagCompressionMask > message.FlagCompressionZLIB {
		return Ticket{}, refusal.New(refusal.MessageIllegal, "unknown compression type %d in sysFlag, known are 0 to 3", r.SysFlag&message.FlagCompressionMask>>8)
	}
	if r.BornTime == 0 && !r.internal {
		r.BornTime = p.store.Now()
	}
	if r.LargeProperties && !r.Batch && len(r.Properties) > message.MaxProperties {
		if r, err = p.splitOne(r); err != nil {
			return Ticket{}, err
		}
	} else if overflow.Has(r.Body, r.Properties) && !r.internal && !r.Batch {
		return Ticket{}, errForgedOverflow
	}
	var t Ticket
	switch {
	case len(r.Body) > LargeBody:
		t, err = p.sendLarge(r, d, queueID)
	case r.Batch:
		t, err = p.sendBatch(r, d, queueID)
	default:
		t, err = p.sendOne(r, d, queueID)
	}
	if p.parents != nil {
		p.settleParents(r, err)
	}
	return t, err
}

var errNotAdmitted = refusal.New(refusal.Internal, "a client's message was to be stored without admission")

// Part describes the request's messages for admission.
func (r *Request) Part() admission.Part {
	return admission.Part{Topic: r.Topic, Body: r.Body, Batch: r.Batch, PropertyBytes: len(r.Properties)}
}

// Load describes the request for admission.
func (r *Request) Load() admission.Load {
	return admission.Load{Part: r.Part(), Reply: r.Reply, Follows: r.Follows}
}

func (p *Pass) sendOne(r *Request, d *destination, queueID int32) (Ticket, error) {
	var info scanned
	info.read(r.Properties)
	if info.vouched && p.cannotVouch(r) {
		r.Properties = unvouched(r, r.Properties)
		info = scan(r.Properties)
	}
	if !info.half {
		if err := checkFlags(r); err != nil {
			return Ticket{}, err
		}
	}
	if info.invalidDelay && !r.internal {
		return Ticket{}, refusal.New(refusal.MessageIllegal, "the delay level (DELAY) is not a number")
	}
	if d.hasRules && !r.internal {
		if err := p.checkRules(r, d, r.Body, r.Properties, &info); err != nil {
			return Ticket{}, err
		}
	}
	if info.priority && !r.internal {
		queueID = p.rank(r, d, queueID, &info)
	}
	if p.isHalf(r, &info) {
		return p.sendHalf(r, d, queueID, &info)
	}
	if info.timed() && r.dead == "" && !r.Arrived && !isWithheld(p.sender, r) {
		return p.sendTimed(r, d, queueID, &info)
	}
	return p.add(r, d, queueID, &info, &parking{})
}

// checkFlags refuses messages that say they are half or rolled back and have
// nothing else of a transaction: RocketMQ acknowledges them and shows them to nobody.
func checkFlags(r *Request) error {
	if t := r.SysFlag & message.FlagTransactionMask; t != 0 && t != message.FlagTransactionCommit && !r.internal {
		return refusal.New(refusal.MessageIllegal, "sysFlag %#x says that the message is part of a transaction, its properties do not (TRAN_MSG)", r.SysFlag)
	}
	return nil
}

// Clone copies a request with everything that it refers to.
func (r *Request) Clone() *Request {
	own := *r
	own.Topic, own.DefaultTopic, own.Properties, own.Body = bytes.Clone(r.Topic), bytes.Clone(r.DefaultTopic), bytes.Clone(r.Properties), bytes.Clone(r.Body)
	own.Producer, own.Queues, own.BornTimes = bytes.Clone(r.Producer), slices.Clone(r.Queues), slices.Clone(r.BornTimes)
	return &own
}
