package routed

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

const (
	// maxJobBytes is the size of copies at which a delivery stops, so that a large fan-out does not hold up other deliveries.
	maxJobBytes = 16 << 20
	// cursorBytes is more than the record of a cursor takes in an entry.
	cursorBytes = 1 << 10
	// addedBytes is about what a copy has more than its original.
	addedBytes = 64
	// creationTime bounds the creation of a topic for dead letters, for which all deliveries wait.
	creationTime = 2 * time.Second
)

// builder fills the log entries of one transfer.
type builder struct {
	*Service
	control  *Service
	host     netip.AddrPort
	transfer *records.Transfer
	pass     *sending.Pass
	changed  map[string]*cursor // by the entry that is being filled
	budget   int                // bytes that the current job may still add

	request    sending.Request
	properties []byte
}

// cursor is the marks of a source queue and a destination, as they are once the entry is stored.
type cursor struct {
	key   string
	marks []Mark
	dirty bool
}

func (b *builder) touch(c *cursor) {
	if !c.dirty {
		c.dirty, b.changed[c.key] = true, c
	}
}

// commit stores the entry. It is synced with any durability, because the forwarder never repeats what was acknowledged.
func (b *builder) commit(ctx context.Context) error {
	changes := make([]records.Change, 0, len(b.changed))
	for _, key := range slices.Sorted(maps.Keys(b.changed)) {
		changes, b.changed[key].dirty = append(changes, cursors.Put(key, b.changed[key].marks)), false
	}
	clear(b.changed)
	batch := b.transfer.Tx.Batch
	batch.Sync = true
	messages, bytes := len(batch.Msgs), len(batch.Records)
	if err := b.transfer.Commit(ctx, changes...); err != nil {
		return err
	}
	b.meters.Stats.Sends.Add(int64(messages))
	b.meters.Stats.SendBytes.Add(int64(bytes))
	return nil
}

// makeSpace commits the entry unless so many bytes and another cursor fit into it.
func (b *builder) makeSpace(ctx context.Context, bytes int) error {
	used := len(b.transfer.Tx.Batch.Records) + (len(b.changed)+1)*cursorBytes
	if len(b.changed) == 0 || used+bytes <= b.store.Shard.MaxBatch() {
		return nil
	}
	return b.commit(ctx)
}

func (b *builder) addJob(ctx context.Context, j *job) error {
	callers := make([]clients.Caller, len(j.Senders))
	for i := range callers {
		callers[i].Identity = j.Senders[i].Identity
	}
	b.budget = maxJobBytes
	b.reserve(j)
	for i := range j.Parts {
		if err := b.addPart(ctx, j, &j.Parts[i], callers, &j.results[i]); err != nil {
			return err
		}
	}
	return nil
}

// reserve grows the entry once for the copies of a job, instead of many times.
func (b *builder) reserve(j *job) {
	batch, copies, bytes := b.transfer.Tx.Batch, 0, 0
	for i := range j.Parts {
		for _, original := range j.Parts[i].Records {
			if len(batch.Records)+bytes < b.store.Shard.MaxBatch() {
				copies, bytes = copies+1, bytes+len(j.Records[original])+addedBytes
			}
		}
	}
	batch.Records, batch.Msgs = slices.Grow(batch.Records, bytes), slices.Grow(batch.Msgs, copies)
}

func (b *builder) cursorOf(from *Source, to Topic) *cursor {
	shard := b.store.Config().Name
	key := from.cursorKey(to, shard)
	if c := b.changed[key]; c != nil {
		return c
	}
	row, ok := cursors.Get(b.records, key)
	if !ok { // a removed shard may have had this name
		row.Value = b.control.Marks(from, to, shard)
	}
	return &cursor{key: key, marks: row.Value}
}

// addPart returns an error only if an entry has failed.
func (b *builder) addPart(ctx context.Context, j *job, p *Part, callers []clients.Caller, result *Result) error {
	if err := b.makeSpace(ctx, 0); err != nil {
		return err
	}
	c, begins := b.cursorOf(&j.Source, p.Topic), false
	if c.marks, begins = inEpoch(c.marks, p); begins {
		b.touch(c)
	}
	result.Marks = c.marks
	mark, topic := &c.marks[len(c.marks)-1], []byte(p.Topic.Name)
	t, ok := b.store.Topic(p.Topic.Name)
	ranked := sending.RequiredType(&t) == sending.TypePriority
	if mark.Epoch > p.Epoch {
		result.Refusal = &refusal.Error{Reason: refusal.Conflict, Text: "a later leader of shard " + j.Source.Shard + " has begun to forward"}
	} else if len(p.Records) > 0 && (!ok || t.ID != p.Topic.ID) {
		result.Refusal = b.missingTopic(p.Topic.Name)
	}
	for i := 0; i < len(p.Records) && result.Refusal == nil && result.Pause == 0 && b.budget > 0; i++ {
		var original message.Record
		stored := j.Records[p.Records[i]]
		if _, err := original.Parse(stored); err != nil {
			result.Refusal = refusal.Of(err)
			break
		}
		if i == result.Repeated && mark.Covers(&original) {
			result.Handled, result.Repeated = i+1, i+1
			continue
		}
		if err := b.makeSpace(ctx, len(stored)+sending.RecordOverhead); err != nil {
			return err
		}
		sender := &j.Senders[p.Senders[i]]
		var pause time.Duration
		var err error
		if sender.Stopped != "" {
			err = refusal.New(refusal.NoPermission, "%s", sender.Stopped)
		} else {
			pause, err = b.addCopy(&original, topic, p.Queues[i], ranked, sender.Binding, &callers[p.Senders[i]])
		}
		if sender.Stopped != "" || refusal.Is(err, refusal.MessageIllegal) {
			err = b.addDeadLetter(ctx, &original, topic, p.Queues[i], ranked, sender.Binding, refusal.Of(err))
		}
		if err != nil {
			result.Refusal = refusal.Of(err)
			break
		}
		b.touch(c)
		mark.Next, mark.Time = original.QueueOffset+1, max(mark.Time, original.StoreTime)
		result.Handled, result.Pause, b.budget = i+1, pause, b.budget-len(stored)
	}
	return nil
}

func (b *builder) missingTopic(name string) *refusal.Error {
	return refusal.Of(refusal.New(refusal.Unavailable, "shard %s has not yet copied a change of topic %s", b.store.Config().Name, name))
}

// addCopy treats a copy like a send of the binding's creator. A rate limit lets it pass, and asks for a pause before the next one.
// ranked says that the topic has priorities.
func (b *builder) addCopy(original *message.Record, topic []byte, queue int32, ranked bool, binding string, by *clients.Caller) (pause time.Duration, _ error) {
	whole := overflow.Whole(original)
	b.properties = appendRank(appendCopied(b.properties[:0], whole.Properties, binding), whole.Properties, ranked)
	b.request = sending.Request{
		Topic: topic, QueueID: queue, SysFlag: whole.SysFlag &^ message.FlagTransactionMask, Flag: whole.Flag, BornTime: whole.BornTime, MaxReconsume: -1,
		Properties: b.properties, Body: whole.Body, Caller: by, BornHost: whole.BornHost, StoreHost: b.host,
	}
	b.request.AllowLargeProperties()
	tx, load := b.transfer.Tx, b.request.Load()
	err := b.transfer.Fill(func() error {
		admitted, err := tx.AdmitSend(&by.Identity, &load)
		if err != nil {
			return err
		}
		if _, err = b.pass.Send(admitted, &b.request); err != nil {
			tx.Limits().Refund(by.User, load)
		}
		pause = admitted.Delay
		return err
	})
	if errors.Is(err, store.ErrCold) {
		return 0, b.missingTopic(string(topic))
	}
	return pause, err
}

// appendCopied appends the properties of a copy. Those that would delay it, or lead it to other queues, are left out.
func appendCopied(dst, properties []byte, binding string) []byte {
	for name, value := range message.Properties(properties) {
		if !sending.DirectsDelivery(name) && !sending.LeadsElsewhere(name) && string(name) != message.PropertyBinding && string(name) != sending.PropertyDelayed {
			dst = append(append(append(append(dst, name...), 1), value...), 2)
		}
	}
	if len(dst) > message.MaxProperties/2 && len(dst) <= message.MaxProperties { // the addition could move properties out of a classic consumer's sight
		return dst
	}
	return message.AppendPropertyAt(dst, 0, message.PropertyBinding, binding)
}

// appendRank appends the priority that a message had when an exchange delayed it, if its destination is ranked.
func appendRank(dst, properties []byte, ranked bool) []byte {
	if !ranked {
		return dst
	}
	if d, ok := DelayedOf(properties); ok {
		return sending.AppendNumber(dst, 0, message.PropertyPriority, int64(d.Priority))
	}
	return dst
}

func (b *builder) addDeadLetter(ctx context.Context, original *message.Record, topic []byte, queue int32, ranked bool, binding string, why *refusal.Error) error {
	dead := message.DLQTopic(letters.BindingGroup(binding))
	mark := sending.Undelivered{Topic: string(topic), Queue: queue, Kind: cmp.Or(errorKinds[why.Detail], why.Limit, why.Reason.String()), Text: why.Text, At: b.store.Now()}
	properties := mark.Mark(appendRank(appendCopied(nil, original.Properties, binding), original.Properties, ranked))
	r := sending.Copy(original, []byte(dead), 0)
	r.Properties, r.Arrived, r.Reconsumed, r.StoreHost = sending.Fitting(properties, original), true, 0, b.host
	ctx, cancel := context.WithTimeout(ctx, creationTime)
	defer cancel()
	err := b.registry.EnsureQueue(ctx, dead)
	if err == nil {
		err = b.transfer.Fill(func() error { _, err := b.pass.Send(admission.Copied(), r); return err })
	}
	if err != nil {
		return refusal.New(refusal.Unavailable, "a message is refused (%v), and %s does not take it: %v", why, dead, err)
	}
	return nil
}

var errorKinds = map[refusal.Detail]string{refusal.WrongType: sending.AttributeMessageType, refusal.AmbiguousTag: sending.AttributeTagPolicy}
