package sending

import (
	"errors"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/message"
)

// sendBatch encodes the members of a batch; all of them or none.
func (p *Pass) sendBatch(r *Request, d *destination, queueID int32) (Ticket, error) {
	if len(d.name) > message.MaxTopic {
		return Ticket{}, refusal.New(refusal.MessageIllegal, "a batch cannot be sent to topic %s: its name has %d bytes, the limit for batches is %d", d.topic.Name, len(d.name), message.MaxTopic)
	}
	if int(queueID) >= len(d.queues.Queues) {
		return Ticket{}, refusal.New(refusal.InvalidQueue, "request queueId[%d] is illegal, topic %s has %d queues", queueID, d.topic.Name, len(d.queues.Queues))
	}
	if r.Merged && !d.mergeable {
		return Ticket{}, refusal.New(refusal.MessageIllegal, "topic %s takes no merged sends: send each message alone", d.topic.Name)
	}
	if err := checkFlags(r); err != nil {
		return Ticket{}, err
	}
	if info := scan(r.Properties); info.half {
		return Ticket{}, refusal.New(refusal.MessageIllegal, "a batch cannot be a half message (TRAN_MSG)")
	}
	b := p.tx.Batch
	msgs, records := len(b.Msgs), len(b.Records)
	rec := message.Record{
		Topic: d.name, QueueID: queueID, SysFlag: p.sysFlag(r, d), ReconsumeTimes: r.Reconsumed,
		BornTime: r.BornTime, BornHost: r.BornHost, StoreHost: r.StoreHost,
	}
	keys, claims := len(b.Keys), len(b.Claims)
	p.ambiguous = false
	err := p.addMembers(r, &rec, d)
	if count := len(b.Msgs) - msgs; err == nil && r.Queues != nil && len(r.Queues) != count {
		err = refusal.New(refusal.MessageIllegal, "the batch has %d messages, and names queues for %d", count, len(r.Queues))
	}
	if size := len(b.Records) - records; err == nil && size > p.store.Shard.MaxBatch() {
		err = refusal.New(refusal.MessageIllegal, "the batch has %d bytes as it would be stored, the limit is %d (ring-bytes / 8)", size, p.store.Shard.MaxBatch())
	}
	if err != nil || len(b.Msgs) == msgs {
		b.Msgs, b.Records, b.Keys, b.Claims = b.Msgs[:msgs], b.Records[:records], b.Keys[:keys], b.Claims[:claims]
		if err == nil {
			err = refusal.New(refusal.MessageIllegal, "the batch has no message in it")
		}
		return Ticket{}, err
	}
	if p.ambiguous {
		p.countAmbiguousMembers(r, d)
	}
	return Ticket{extent: extent{first: int32(msgs), count: uint16(len(b.Msgs) - msgs)}, queue: queueID, to: d}, nil
}

func (p *Pass) addMembers(r *Request, rec *message.Record, d *destination) error {
	b := p.tx.Batch
	var keys message.KeySequence
	members := message.NewBatchReader(r.Body)
	for flag, body, props, ok := members.Next(); ok; flag, body, props, ok = members.Next() {
		if len(body)+len(props) > message.MaxProperties {
			var err error
			if body, props, err = p.storedMember(r, body, props); err != nil {
				return badMember(members.Len(), err)
			}
		}
		rec.Flag, rec.Body = flag, body
		if n := members.Len(); n <= len(r.Queues) {
			rec.QueueID = r.Queues[n-1]
		}
		if n := members.Len(); n <= len(r.BornTimes) {
			rec.BornTime = r.BornTimes[n-1]
		}
		var info scanned
		info.read(props)
		if info.vouched && p.cannotVouch(r) {
			props = unvouched(r, props)
			info = scan(props)
		}
		if info.half {
			return refusal.New(refusal.MessageIllegal, "message %d of the batch is a half message (TRAN_MSG): those cannot be in a batch", members.Len())
		}
		if d.hasRules {
			if err := p.checkRules(r, d, body, props, &info); err != nil {
				return p.withOffenders(err, r, d)
			}
		}
		lights, err := p.lightsOf(r, body, &props, &info, d)
		if err != nil {
			return err
		}
		if err := checkProperties(props); err != nil {
			return badMember(members.Len(), err)
		}
		start := len(b.Records)
		dst := message.BeginRecord(b.Records, rec)
		at := len(dst)
		dst = append(dst, props...)
		keyAt, keyLen := at+info.keyAt, info.keyLen
		if keyLen == 0 && keyFits(props, len(lights)) {
			dst, keyAt, keyLen = appendGeneratedKey(dst, at, &keys)
		}
		if r.Merged {
			dst = p.appendOwn(dst, at, &info)
		}
		if len(lights) > 0 {
			var lightsAt int
			dst, lightsAt = appendOffsets(dst, at, lights)
			if excess := len(dst) - at - message.MaxProperties; excess > 0 {
				return badMember(members.Len(), additionsTooLarge(excess))
			}
			p.addToLightQueues(lights, lightsAt)
		}
		if dst, err = message.EndRecord(dst, start, at); err != nil {
			return badMember(members.Len(), err)
		}
		p.ambiguous = p.ambiguous || filter.Ambiguous(info.tag(props))
		b.Records = dst
		addMsg(b, d.queues.Queues[rec.QueueID], start, info.tagHash(props), len(lights) > 0)
		unique, indexed := dst[keyAt:keyAt+keyLen], len(b.Keys)
		b.Keys = index(b.Keys, len(b.Msgs)-1, d.keys, unique, props[info.keysAt:info.keysAt+info.keysLen])
		if d.window != nil {
			traits := dedup.Traits{Timed: info.parked, Delay: info.delay > 0, Attempts: r.Reconsumed}
			p.deduplicate(d, dst, unique, uniqueHash(d.keys, b.Keys[indexed:]), at, traits, false)
		}
	}
	return badMember(members.Len()+1, members.Err())
}

// withOffenders adds to a refusal all members of a batch that violate the rules of its topic, so that the producer can send the others again.
func (p *Pass) withOffenders(err error, r *Request, d *destination) error {
	refused, members := *refusal.Of(err), message.NewBatchReader(r.Body)
	for _, body, props, ok := members.Next(); ok; _, body, props, ok = members.Next() {
		if p.checkRules(r, d, body, props, new(scan(props))) != nil {
			refused.Members = append(refused.Members, int32(members.Len()-1))
		}
	}
	return &refused
}

// keyFits reports whether a generated unique key fits beside the properties of a batch member and its offsets in light queues.
func keyFits(props []byte, lights int) bool {
	size := len(props) + len("\x02"+message.PropertyUniqueKey+"\x01\x02") + generatedKeyLen
	if lights > 0 {
		size += len(message.PropertyMultiQueueOffset+"\x01") + lights*(message.LightOffset+1)
	}
	return size <= message.MaxProperties
}

// generatedKeyLen is the length in bytes of a key from [message.AppendUniqueKey].
const generatedKeyLen = 32

// badMember says what is wrong with a member of a batch. The length of its
// properties has 16 bits, so one that is too large is known by not agreeing with its size.
func badMember(n int, err error) error {
	if err == nil || errors.Is(err, store.ErrCold) {
		return err
	}
	if f, ok := errors.AsType[*message.FormatError](err); ok && f.Field == "properties length" && f.Limit > message.MaxProperties {
		err = propertiesTooLarge(int(f.Limit))
	}
	return refusal.New(refusal.MessageIllegal, "message %d of the batch: %v", n, err)
}

// CanMerge reports whether a member of a merged batch would be stored as this single message is.
func (r *Request) CanMerge() bool {
	if r.Batch || r.SysFlag != 0 || r.Reconsumed != 0 || len(r.Producer) > 0 || len(r.Body) == 0 || len(r.Body)+len(r.Properties) > message.MaxProperties {
		return false
	}
	info := scan(r.Properties)
	return !info.half && !info.timed() && !info.invalidDelay && !info.priority && !info.receipt && !info.lite && info.lightsLen == 0
}

// MemberBytes is the size of the message as a member of a batch.
func (r *Request) MemberBytes() int { return memberMin + len(r.Body) + len(r.Properties) }

// TakesMerged reports whether a topic takes the members of a batch as it would take each alone.
func (p *Pass) TakesMerged(topic []byte) bool {
	if p.version != p.tx.Version {
		p.refresh()
	}
	d := p.find(topic)
	return d != nil && d.mergeable
}
