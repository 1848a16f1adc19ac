package broker

import (
	"bytes"
	"math/rand/v2"
	"net/netip"
	"strconv"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/dedup"
	"github.com/metaqio/metaq/internal/view/key"
	"github.com/metaqio/metaq/internal/view/txn"
	"github.com/metaqio/metaq/message"
)

// SendRequest is a message, or a batch of messages, to be stored. The slices are not kept.
type SendRequest struct {
	Topic         []byte
	DefaultTopic  []byte // template when the topic has to be made
	DefaultQueues int32
	QueueID       int32 // negative: any
	SysFlag, Flag int32
	BornTime      int64 // ms
	BornHost      netip.AddrPort
	StoreHost     netip.AddrPort // the address that clients are told
	Reconsumed    int32
	// MaxReconsume overrides the group's limit when the message goes to a retry topic; negative: it does not.
	MaxReconsume int32
	Batch        bool   // Body holds several messages (SEND_BATCH)
	Properties   []byte // "name\1value\2…"
	Body         []byte
	Conn         *Conn // that brings it; may be nil

	dead     string           // why it goes to a dead-letter topic instead; "" when it does not
	internal bool             // the broker itself sends it: limits for clients do not count
	arrived  bool             // its delay is over
	resumed  bool             // an internal one: it is a half message again
	sender   txn.Sender       // of one that is resumed
	prepared message.Position // of the half message that is committed; 0: none is
	lean     bool             // there is no room for informative properties
	reply    bool             // it is for a client first, so it goes on when nothing can be stored
}

// Sent says where a request's messages are in the pass's batch.
type Sent struct {
	First, Count int   // of Batch.Msgs
	QueueID      int32 // that the client is told
	// KeyAt and KeyLen say where in Batch.Records the unique key is; of a batch of messages, none is.
	KeyAt, KeyLen int32
	// Due is when a message comes that waits for a time that it names, in ms: it can be recalled. 0: it is none.
	Due int64
	to  *destination
}

// Full says whether a request has no room beside what is in the pass's batch
// already: then the pass is to be ended, and a new one begun.
func (p *Pass) Full(r *SendRequest) bool {
	size := len(p.batch.Records) + len(p.batch.Commands)
	if size == 0 {
		return false
	}
	size += len(r.Body) + recordRoom
	if r.Batch {
		size += len(r.Body) / memberMin * (memberRoom + len(r.Topic))
	}
	return size > p.b.shard.MaxBatch()
}

// Sizes in bytes for Full.
const (
	recordRoom = 48 << 10 // more than a record has besides its body
	memberMin  = 22       // what a member of a batch has at least
	memberRoom = 160      // more than becomes of it, besides body, properties and topic
)

// Send puts messages into the pass's batch. They are stored once the batch is done.
func (p *Pass) Send(r *SendRequest) (Sent, error) {
	if why := p.b.refusing.Load(); why != nil && !r.internal && !r.reply {
		return Sent{}, why
	}
	d, err := p.destination(r)
	if err != nil {
		return Sent{}, err
	}
	queueID, err := p.chooseQueue(r, d)
	if err != nil {
		return Sent{}, err
	}
	if len(r.Body) > p.conf.MaxMessageBytes && !r.internal {
		return Sent{}, refuse(MessageIllegal, "the message body has %d bytes, the limit is %d (maxMessageSize, max-message-bytes)", len(r.Body), p.conf.MaxMessageBytes)
	}
	if r.SysFlag&message.FlagCompressionMask > message.FlagCompressionZLIB {
		return Sent{}, refuse(MessageIllegal, "unknown compression type %d in sysFlag, known are 0 to 3", r.SysFlag&message.FlagCompressionMask>>8)
	}
	if r.Batch {
		return p.sendBatch(r, d, queueID)
	}
	return p.sendOne(r, d, queueID)
}

// destination finds the topic that a message is for, after what has to be checked first.
func (p *Pass) destination(r *SendRequest) (*destination, error) {
	d := p.find(r.Topic)
	if d == nil {
		return nil, p.unknownTopic(r)
	}
	if d.odd {
		return p.oddDestination(r, d)
	}
	if p.conf.Permission&permWrite == 0 && d.topic.Order && !r.internal {
		return nil, refuse(NoPermission, "the broker[%s] sending message is forbidden", p.conf.Name)
	}
	return d, nil
}

const (
	permWrite = 2
	permRead  = 4
)

// unknownTopic says what to do about a topic that is not there.
func (p *Pass) unknownTopic(r *SendRequest) error {
	name := string(r.Topic)
	if err := message.ValidTopic(name); err != nil && message.ValidLight(name) != nil {
		return &Error{InvalidName, err.Error()}
	}
	if sendForbidden(name) {
		return refuse(TopicForbidden, "Sending message to topic[%s] is forbidden.", name)
	}
	return ErrCold // it may be made
}

// sendForbidden says whether clients may not send to a topic. Delayed messages lie
// in the timer topic, and what says when they are due is the broker's to write.
func sendForbidden(topic string) bool {
	return message.SendForbidden(topic) || topic == message.TopicTimer
}

// oddDestination is destination for topics with a meaning of their own.
func (p *Pass) oddDestination(r *SendRequest, d *destination) (*destination, error) {
	if sendForbidden(d.topic.Name) && !r.internal {
		return nil, refuse(TopicForbidden, "Sending message to topic[%s] is forbidden.", d.topic.Name)
	}
	name, ok := message.GroupOfRetryTopic(d.topic.Name)
	if !ok || r.internal {
		return d, nil
	}
	if r.Batch {
		return nil, refuse(MessageIllegal, "a batch cannot be sent to the retry topic %s", d.topic.Name)
	}
	g := p.b.groups.Get([]byte(name))
	if g == nil {
		if p.mayCreateGroup(name) {
			return nil, ErrCold
		}
		return nil, refuse(GroupNotFound, "subscription group not exist, %s", name)
	}
	if why := p.b.isDead(r, &g.Group); why != "" {
		dead := p.find([]byte(message.DLQTopic(name)))
		if dead == nil {
			return nil, ErrCold
		}
		r.QueueID, r.dead = 0, why
		return dead, nil
	}
	return d, nil
}

// isDead says why a message for the retry topic of g goes to the dead letters
// instead: it was tried too often, or the group consumes in order (it holds queue
// locks), and then sends only what it gives up. "" when it does not.
func (b *Broker) isDead(r *SendRequest, g *entry.Group) string {
	if r.internal {
		return ""
	}
	limit := g.RetryMaxTimes
	if r.MaxReconsume >= 0 {
		limit = r.MaxReconsume
	}
	switch {
	case r.Reconsumed > limit:
		return maxAttempts
	case b.locks.held(g.Name):
		return givenUp
	}
	return ""
}

func (p *Pass) chooseQueue(r *SendRequest, d *destination) (int32, error) {
	n := max(d.topic.WriteQueues, d.topic.ReadQueues)
	if r.QueueID >= n && r.internal && n > 0 {
		return r.QueueID % n, nil // the topic has shrunk while the message was delayed
	}
	if r.QueueID >= n {
		return 0, refuse(InvalidQueue, "request queueId[%d] is illegal, topic %s has %d queues", r.QueueID, d.topic.Name, n)
	}
	if r.QueueID >= 0 {
		return r.QueueID, nil
	}
	if d.topic.WriteQueues <= 0 {
		return 0, refuse(InvalidQueue, "topic %s has no queue to write to", d.topic.Name)
	}
	return rand.Int32N(d.topic.WriteQueues), nil
}

func (p *Pass) sendOne(r *SendRequest, d *destination, queueID int32) (Sent, error) {
	info := scan(r.Properties)
	if !info.half {
		if err := checkFlags(r); err != nil {
			return Sent{}, err
		}
	}
	if info.oddDelay && !r.internal {
		return Sent{}, refuse(MessageIllegal, "the delay level (DELAY) is not a number")
	}
	if d.ruled && !r.internal {
		if err := p.obey(d, &info); err != nil {
			return Sent{}, err
		}
	}
	if info.priority && !r.internal {
		queueID = p.rank(r, d, queueID, &info)
	}
	if p.isHalf(r, &info) {
		return p.sendHalf(r, d, queueID, &info)
	}
	if info.timed() && r.dead == "" && !r.arrived {
		return p.sendTimed(r, d, queueID, &info)
	}
	return p.add(r, d, queueID, &info, parking{})
}

// checkFlags refuses messages that say they are half or rolled back and have
// nothing else of a transaction: RocketMQ acknowledges them and shows them to nobody.
func checkFlags(r *SendRequest) error {
	if t := r.SysFlag & message.FlagTransactionMask; t != 0 && t != message.FlagTransactionCommit && !r.internal {
		return refuse(MessageIllegal, "sysFlag %#x says that the message is part of a transaction, its properties do not (TRAN_MSG)", r.SysFlag)
	}
	return nil
}

// add encodes one message into the batch; it may be errNoRoom.
func (p *Pass) add(r *SendRequest, d *destination, queueID int32, info *scanned, park parking) (Sent, error) {
	var rec message.Record // a literal would be built elsewhere and copied
	rec.Topic, rec.Body, rec.QueueID, rec.Flag, rec.SysFlag = d.name, r.Body, queueID, r.Flag, p.sysFlag(r, d)
	rec.BornTime, rec.ReconsumeTimes, rec.PreparedOffset = r.BornTime, r.Reconsumed, int64(r.prepared)
	rec.BornHost = r.BornHost
	rec.StoreHost = r.StoreHost
	target := d
	if park.on() {
		target = park.in
		rec.Topic, rec.QueueID = target.name, park.queue
	}
	if int(rec.QueueID) >= len(target.queues.Queues) {
		return Sent{}, refuse(InvalidQueue, "request queueId[%d] is illegal, topic %s has %d queues", rec.QueueID, target.name, len(target.queues.Queues))
	}
	lights, err := p.lightsOf(&r.Properties, info, d, r.internal)
	if err == nil && r.internal {
		err = p.checkCopy(r)
	} else if err == nil && !r.isCopy(d) {
		err = checkProperties(r.Properties, info, len(lights))
	}
	if err != nil {
		return Sent{}, err
	}
	b := p.batch
	start := len(b.Records)
	dst := message.BeginRecord(b.Records, &rec)
	props := len(dst)
	dst, keyAt, keyLen := p.appendProperties(dst, r, info)
	lightsAt := 0
	if len(lights) > 0 {
		dst, lightsAt = appendOffsets(dst, props, lights)
	}
	tag := info.tagHash(dst[props:])
	if park.on() {
		dst = message.AppendPropertyAt(dst, props, message.PropertyRealTopic, d.topic.Name)
		dst = message.AppendPropertyAt(dst, props, message.PropertyRealQueueID, strconv.Itoa(int(queueID)))
		dst = park.appendProperty(dst, props, dst[keyAt:keyAt+keyLen])
	}
	if len(dst)-props > message.MaxProperties {
		return p.addLean(r, d, queueID, info, park)
	}
	if dst, err = message.EndRecord(dst, start, props); err != nil {
		return Sent{}, err
	}
	if park.on() { // it has offsets when it is delivered
		lights = nil
	}
	p.also(lights, lightsAt)
	b.Records = dst
	b.Msgs = append(b.Msgs, shard.Msg{
		Target: target.queues.Queues[rec.QueueID], Start: int32(start), Size: int32(len(dst) - start), Tag: tag,
		TimeAt: int32(message.StoreTimeAt(dst[start:])), Watched: park.on() || len(lights) > 0,
	})
	unique, keys := dst[keyAt:keyAt+keyLen], len(b.Keys)
	b.Keys = index(b.Keys, len(b.Msgs)-1, target.keys, unique, dst[props+info.keysAt:props+info.keysAt+info.keysLen])
	if d.window != nil && !park.half {
		traits := dedup.Traits{Parked: park.on(), Timed: info.parked, Delay: info.delay > 0, Attempts: r.Reconsumed}
		p.once(d, dst, unique, target.keys.Bare(b.Keys[keys].Hash), props, queueID, traits, r.arrived)
	}
	sent := Sent{First: len(b.Msgs) - 1, Count: 1, QueueID: queueID, KeyAt: int32(keyAt), KeyLen: int32(keyLen), to: d}
	if info.delay == 0 { // levels are not recalled, and half messages are due at no time
		sent.Due = park.due
	}
	return sent, nil
}

// index appends the keys by which message number n is to be found.
func index(dst []shard.Key, n int, topic key.Hash, unique, keys []byte) []shard.Key {
	dst = append(dst, shard.Key{Hash: uint64(topic.Of(unique)), Msg: int32(n)})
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

// sysFlag keeps what the producer may say and adds what the broker knows.
func (p *Pass) sysFlag(r *SendRequest, d *destination) int32 {
	f := r.SysFlag &^ (message.FlagTransactionMask | message.FlagNeedUnwrap | message.FlagInnerBatch | message.FlagMultiTags)
	if d.topic.MultiTag {
		f |= message.FlagMultiTags
	}
	if r.prepared != 0 {
		f |= message.FlagTransactionCommit
	}
	return f
}

// appendProperties appends the producer's properties and the broker's own, and
// says where the unique key is.
func (p *Pass) appendProperties(dst []byte, r *SendRequest, info *scanned) (out []byte, keyAt, keyLen int) {
	at, props := len(dst), r.Properties
	switch {
	case r.dead != "":
		dst = message.AppendWithout(dst, props, message.PropertyDelayLevel)
		dst = message.AppendPropertyAt(dst, at, message.PropertyDelayLevel, "-1")
		letter := deadLetter{reason: r.dead, attempts: r.Reconsumed, client: r.BornHost.String(), at: p.b.now()}
		if !r.lean {
			dst = letter.append(dst, at)
		}
		*info = scan(dst[at:])
	case info.receipt:
		dst = message.AppendWithout(dst, props, message.PropertyPopReceipt)
		*info = scan(dst[at:])
	default:
		dst = append(dst, props...)
	}
	keyAt, keyLen = at+info.keyAt, info.keyLen
	if keyLen == 0 {
		if len(dst) > at && dst[len(dst)-1] != 2 {
			dst = append(dst, 2)
		}
		dst = append(dst, message.PropertyUniqueKey+"\x01"...)
		keyAt = len(dst)
		dst = message.AppendUniqueKey(dst)
		keyLen = len(dst) - keyAt
		dst = append(dst, 2)
	}
	if r.lean {
		return dst, keyAt, keyLen
	}
	own := p.b.ownProperties.Load()
	if info.own {
		return p.appendMissing(dst, at), keyAt, keyLen
	}
	if len(dst) > at && dst[len(dst)-1] != 2 {
		dst = append(dst, 2)
	}
	return append(dst, *own...), keyAt, keyLen
}

// appendMissing adds those of the broker's own properties that a message does not have yet.
func (p *Pass) appendMissing(dst []byte, at int) []byte {
	own := *p.b.ownProperties.Load()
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
