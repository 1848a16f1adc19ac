package sending

import (
	"bytes"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// add encodes one message into the batch. For a copy it may return ErrPropertiesTooLarge.
func (p *Pass) add(r *Request, d *destination, queueID int32, info *scanned, park *parking) (Ticket, error) {
	if r.Parked != 0 && r.Prepared == 0 && !r.lean {
		d.countParked(r, -1)
	}
	var rec message.Record // a literal would be built elsewhere and copied
	rec.Topic, rec.Body, rec.QueueID, rec.Flag, rec.SysFlag = d.name, r.Body, queueID, r.Flag, p.sysFlag(r, d)
	rec.BornTime, rec.ReconsumeTimes, rec.PreparedOffset = r.BornTime, r.Reconsumed, int64(r.Prepared)
	rec.BornHost = r.BornHost
	rec.StoreHost = r.StoreHost
	target := d
	if park.on() {
		target = park.in
		rec.Topic, rec.QueueID = target.name, park.queue
	}
	if int(rec.QueueID) >= len(target.queues.Queues) {
		return Ticket{}, refusal.New(refusal.InvalidQueue, "request queueId[%d] is illegal, topic %s has %d queues", rec.QueueID, target.name, len(target.queues.Queues))
	}
	var lights []*queue.Queue
	var err error
	if r.internal || info.lightsLen > 0 || len(r.Properties) > message.MaxProperties { // most have nothing to check
		if lights, err = p.checkStoredSize(r, d, info); err != nil {
			return Ticket{}, err
		}
	}
	b := p.tx.Batch
	start := len(b.Records)
	dst := message.BeginRecord(b.Records, &rec)
	props := len(dst)
	dst, keyAt, keyLen := p.appendProperties(dst, r, info)
	lightsAt := 0
	if len(lights) > 0 {
		dst, lightsAt = appendOffsets(dst, props, lights)
	}
	tag, limit := info.tagHash(dst[props:]), message.MaxProperties
	if park.on() {
		dst = message.AppendPropertyAt(dst, props, message.PropertyRealTopic, d.topic.Name)
		dst = message.AppendPropertyAt(dst, props, message.PropertyRealQueueID, strconv.Itoa(int(queueID)))
		dst = park.appendProperty(dst, props, dst[keyAt:keyAt+keyLen])
		if park.half && info.timed() {
			limit -= commitReserve
		}
	}
	if excess := len(dst) - props - limit; excess > 0 {
		return p.addLean(r, d, queueID, info, park, excess)
	}
	if dst, err = message.EndRecord(dst, start, props); err != nil {
		return Ticket{}, err
	}
	if park.on() { // it has offsets when it is delivered
		lights = nil
	}
	p.addToLightQueues(lights, lightsAt)
	if tag := info.tag(dst[props:]); filter.Ambiguous(tag) {
		p.countAmbiguous(r, d, tag)
	}
	b.Records = dst
	addMsg(b, target.queues.Queues[rec.QueueID], start, tag, park.on() || len(lights) > 0).Single = true
	unique, keys := dst[keyAt:keyAt+keyLen], len(b.Keys)
	b.Keys = index(b.Keys, len(b.Msgs)-1, target.keys, unique, dst[props+info.keysAt:props+info.keysAt+info.keysLen])
	if d.window != nil && !park.half {
		traits := dedup.Traits{Parked: park.on(), Timed: info.parked, Delay: info.delay > 0, Attempts: r.Reconsumed}
		p.deduplicate(d, dst, unique, uniqueHash(target.keys, b.Keys[keys:]), props, traits, r.Arrived)
	}
	sent := Ticket{extent: extent{first: int32(len(b.Msgs) - 1), count: 1, keyAt: int32(keyAt), keyLen: uint16(keyLen)}, queue: queueID, to: d}
	if info.delay == 0 { // levels are not recalled, and half messages are due at no time
		sent.due = park.due
	}
	return sent, nil
}

// checkStoredSize refuses a message that would become too large, and finds the light queues that it names.
func (p *Pass) checkStoredSize(r *Request, d *destination, info *scanned) ([]*queue.Queue, error) {
	lights, err := p.lightsOf(r, r.Body, &r.Properties, info, d)
	if err == nil && r.internal {
		err = p.checkCopy(r)
	} else if err == nil && !r.isCopy(d) {
		err = checkProperties(r.Properties)
	}
	return lights, err
}

// addMsg describes the last record of a batch, which begins at start.
func addMsg(b *shard.Batch, to shard.Target, start int, tag int32, watched bool) *shard.Msg {
	b.Msgs = append(b.Msgs, shard.Msg{})
	m, record := &b.Msgs[len(b.Msgs)-1], b.Records[start:] // filled in place: copying a literal stalls the processor
	m.Target, m.Start, m.Size, m.Tag, m.TimeAt, m.Watched = to, int32(start), int32(len(record)), tag, int32(message.StoreTimeAt(record)), watched
	return m
}

// index appends the keys by which message number n is to be found.
func index(dst []shard.Key, n int, topic key.Hash, unique, keys []byte) []shard.Key {
	if len(unique) > 0 {
		dst = append(dst, shard.Key{Hash: uint64(topic.Of(unique)), Msg: int32(n)})
	}
	if len(keys) == 0 {
		return dst
	}
	for word := range key.Words(keys) {
		if !bytes.Equal(word, unique) {
			dst = append(dst, shard.Key{Hash: uint64(topic.Of(word)), Msg: int32(n)})
		}
	}
	return dst
}

// uniqueHash is the hash of the unique key, the first of the keys that index has appended. It is meaningless for a message without one.
func uniqueHash(topic key.Hash, indexed []shard.Key) uint64 {
	if len(indexed) == 0 {
		return 0
	}
	return topic.Bare(indexed[0].Hash)
}

// sysFlag returns the system flags of a record: those that the producer may set, and the broker's own.
func (p *Pass) sysFlag(r *Request, d *destination) int32 {
	f := r.SysFlag &^ (message.FlagTransactionMask | message.FlagNeedUnwrap | message.FlagInnerBatch | message.FlagMultiTags)
	if d.topic.MultiTag {
		f |= message.FlagMultiTags
	}
	if r.Prepared != 0 {
		f |= message.FlagTransactionCommit
	}
	return f
}

// appendProperties appends the producer's properties and the broker's own, and
// says where the unique key is.
func (p *Pass) appendProperties(dst []byte, r *Request, info *scanned) (out []byte, keyAt, keyLen int) {
	at, props := len(dst), r.Properties
	switch {
	case r.dead != "":
		dst = message.AppendWithout(dst, props, message.PropertyDelayLevel)
		dst = message.AppendPropertyAt(dst, at, message.PropertyDelayLevel, "-1")
		letter := DeadLetter{Reason: r.dead, Attempts: r.Reconsumed, Client: r.BornHost.String(), At: p.store.Now()}
		if !r.lean {
			dst = letter.Append(dst, at)
		}
		*info = scan(dst[at:])
	case info.receipt:
		dst = message.AppendWithout(dst, props, message.PropertyPopReceipt)
		*info = scan(dst[at:])
	default:
		dst = append(dst, props...)
	}
	keyAt, keyLen = at+info.keyAt, info.keyLen
	if keyLen == 0 && !r.keyless {
		dst, keyAt, keyLen = appendGeneratedKey(dst, at, nil)
	}
	if r.lean {
		return dst, keyAt, keyLen
	}
	return p.appendOwn(dst, at, info), keyAt, keyLen
}

// appendGeneratedKey adds a new unique key to the properties that begin at dst[at], and says where its value is. keys is nil for a
// single message.
func appendGeneratedKey(dst []byte, at int, keys *message.KeySequence) (out []byte, keyAt, keyLen int) {
	if len(dst) > at && dst[len(dst)-1] != 2 {
		dst = append(dst, 2)
	}
	dst = append(dst, message.PropertyUniqueKey+"\x01"...)
	keyAt = len(dst)
	if keys != nil {
		dst = keys.Append(dst)
	} else {
		dst = message.AppendUniqueKey(dst)
	}
	return append(dst, 2), keyAt, len(dst) - keyAt
}

// appendOwn adds the broker's own properties to those that begin at dst[at].
func (p *Pass) appendOwn(dst []byte, at int, info *scanned) []byte {
	if info.own {
		return p.appendMissing(dst, at)
	}
	if len(dst) > at && dst[len(dst)-1] != 2 {
		dst = append(dst, 2)
	}
	return append(dst, p.own...)
}

// appendMissing adds those of the broker's own properties that a message does not have yet.
func (p *Pass) appendMissing(dst []byte, at int) []byte {
	own := p.own
	if i := bytes.Index(dst[at:], own); i == 0 || i > 0 && dst[at+i-1] == 2 { // as in each message that we stored before
		return dst
	}
	for name, value := range message.Properties(own) {
		if _, ok := message.Property(dst[at:], string(name)); !ok {
			dst = message.AppendPropertyAt(dst, at, string(name), string(value))
		}
	}
	return dst
}
