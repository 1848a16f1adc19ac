package sending

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/message"
)

// AttributeConsistency is the attribute of a topic that decides on sends while a node reaches no leader.
const AttributeConsistency = "consistency"

// The values of AttributeConsistency.
const (
	Strict    = "strict"    // such sends are refused; the default
	Available = "available" // such sends wait in the node's spool
)

// AvailableFormat is the data format that an available topic needs: an older release would leave a spool undelivered.
const AvailableFormat = 10

// CheckConsistency refuses the attribute Available for a topic whose promises a spool cannot keep.
func CheckConsistency(t *entry.Topic) error {
	var why string
	switch kind := RequiredType(t); {
	case t.Attributes[AttributeConsistency] != Available:
		return nil
	case t.Order, kind == TypeFIFO, kind == TypeLite:
		why = "it is ordered, and spooled messages enter the log after newer ones"
	case t.Compacted():
		why = "it is compacted, and a spooled message would replace a newer one with its key"
	case kind == TypeTransaction:
		why = "it is for transactions, which only a leader can decide"
	case strings.HasPrefix(t.Name, "%") || message.IsSystemTopic(t.Name):
		why = "it is the server's own"
	default:
		return nil
	}
	return refusal.New(refusal.InvalidParameter, "topic %s cannot have %s=%s: %s", t.Name, AttributeConsistency, Available, why)
}

// AvailableOn returns the configuration of a topic on a shard, and whether a spool may take its messages. REQUIRES: the state lock, shared.
func (s *Service) AvailableOn(name []byte, shard string) (entry.Topic, bool) {
	t := s.store.Topics.Get(name)
	if t == nil {
		return entry.Topic{}, false
	}
	own, ok := t.On(shard)
	own.Name = t.Name
	return own, ok && own.Attributes[AttributeConsistency] == Available
}

var errNeedsLeader = &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.NoLeader, Text: "this node reaches no leader, and spools no message " +
	"with an order key, a transaction or a light queue, or with properties above 32,767 bytes. Try another node, and see metaq cluster status"}

// Try checks a client's request for a spool as the leader of a shard would, by this replica of the control shard. It stores nothing, and returns
// the queue. The error is refusal.ErrNoLeader if the topic is not available there.
func (s *Service) Try(r *Request, shard string) (queueID int32, err error) {
	tx := s.store.Begin()
	defer tx.Unlock()
	admitted, err := admission.CheckSend(&tx.Admission, nil, &r.Caller.Identity, new(r.Load()))
	if err != nil {
		return 0, err
	}
	t, ok := s.AvailableOn(r.Topic, shard)
	if !ok || t.Perm&tx.Config.SettingsOf(shard).Permission&config.PermWrite == 0 {
		return 0, refusal.ErrNoLeader
	}
	if needsLeader(r) {
		return 0, errNeedsLeader
	}
	d := &destination{name: r.Topic, topic: &topic.Topic{Topic: t}, queues: &queue.Topic{Queues: make([]*queue.Queue, max(t.ReadQueues, t.WriteQueues))}, trial: true}
	d.rules = rulesOf(d.topic)
	d.hasRules = d.rules != rules{}
	p, own := s.In(tx), *r
	own.LargeProperties = false // a spool contains only plain records
	p.refresh()
	p.known[t.Name] = d
	ticket, err := p.Send(admitted, &own)
	return ticket.queue, err
}

// needsLeader reports whether a request has a message that is ordered, part of a transaction, or too large for a record.
func needsLeader(r *Request) bool {
	return r.anyProperties(func(props []byte) bool {
		info := scan(props)
		return info.half || info.sharded || info.lite || info.lightsLen > 0 || r.LargeProperties && len(props) > message.MaxProperties
	})
}

// FromSpool is the request for a message that a spool has taken at the record's store time, from which its delay counts.
// The member of a batch becomes a batch of one, so that its properties mean what they did.
func FromSpool(rec *message.Record, by *clients.Caller, producer string, member bool) *Request {
	r := Copy(rec, rec.Topic, rec.QueueID)
	r.Caller, r.Producer, r.internal, r.accepted, r.Batch = by, []byte(producer), false, max(rec.StoreTime, 1), member
	if member {
		r.Body = message.AppendBatchMember(nil, rec.Flag, rec.Body, rec.Properties)
	} else {
		r.Properties = rec.Properties
	}
	return r
}
