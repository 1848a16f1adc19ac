package sending

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"net/netip"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/message"
)

// Earlier contains the records that earlier leaders have stored for a connection without answering. Each record matches one send, the
// oldest first, so of several equal sends only the missing number is stored again. It belongs to one goroutine.
type Earlier struct {
	seed    maphash.Seed
	records map[fingerprint][]*earlierRecord // each with its unique key, and without
}

// fingerprint is what a record has in common with the request that produced it.
type fingerprint struct {
	digest uint64
	key    string // the unique one; "": the broker has made it up
}

// earlierRecord contains the fields of a stored record that its digest does not cover.
type earlierRecord struct {
	at, end      message.Position
	offset       message.QueueOffset
	queue        int32 // that the client is told
	anyQueue     bool  // the broker has chosen it, whatever was asked for
	born, stored int64 // ms
	due          int64 // ms; 0: it cannot be recalled
	key          string
	priority     string
	host         netip.AddrPort
	taken        bool
}

func newEarlier() *Earlier {
	return &Earlier{seed: maphash.MakeSeed(), records: map[fingerprint][]*earlierRecord{}}
}

// add indexes a record. Copies that the broker has made keep their born host, but match no request: they have one attempt more, another
// topic, the property REAL_TOPIC or a half message's position.
func (e *Earlier) add(rec *message.Record, size int) {
	if rec.PreparedOffset != 0 {
		return
	}
	r := &earlierRecord{
		at: rec.Position, end: rec.Position + message.Position(size), offset: rec.QueueOffset, queue: rec.QueueID,
		born: rec.BornTime, stored: rec.StoreTime, host: rec.StoreHost,
	}
	topic, props := rec.Topic, rec.Properties
	switch string(topic) {
	case message.TopicTimer:
		r.due = numberIn(props, message.PropertyTimerOutMs)
		fallthrough
	case message.TopicSchedule, message.TopicHalf:
		topic, _ = message.Property(props, message.PropertyRealTopic)
		r.queue = int32(numberIn(props, message.PropertyRealQueueID))
		props = props[:bytes.LastIndex(props, []byte("\x02"+message.PropertyRealTopic+"\x01"))+1] // parking has appended the rest
	}
	key, _ := message.Property(props, message.PropertyUniqueKey)
	priority, _ := message.Property(props, message.PropertyPriority)
	r.key, r.priority = string(key), string(priority)
	r.anyQueue = r.priority != "" || bytes.HasPrefix(topic, []byte(message.DLQPrefix))
	body, props := overflow.Join(rec.Body, props)
	digest := e.digest(topic, rec.Flag, rec.ReconsumeTimes, body, props)
	for _, like := range []fingerprint{{digest, r.key}, {digest, ""}} {
		e.records[like] = append(e.records[like], r)
	}
}

func numberIn(props []byte, name string) int64 {
	text, _ := message.Property(props, name)
	n, _ := strconv.ParseInt(string(text), 10, 64) // 0 stands for none
	return n
}

// brokerEditedProperties are the properties that a send may add or remove, besides those of delays. If one is missing here, messages are
// stored twice.
var brokerEditedProperties = slices.Concat(informative, vouchedProperties, []string{
	message.PropertyUniqueKey, message.PropertyMultiQueueOffset, message.PropertyPriority,
})

// digest hashes the parts of a message that a send leaves unchanged.
func (e *Earlier) digest(topic []byte, flag, reconsumed int32, body, props []byte) uint64 {
	var h maphash.Hash
	h.SetSeed(e.seed)
	write := func(b []byte) {
		var size [4]byte
		_, _ = h.Write(binary.BigEndian.AppendUint32(size[:0], uint32(len(b)))) // it never fails
		_, _ = h.Write(b)
	}
	group, retry := bytes.CutPrefix(topic, []byte(message.RetryPrefix))
	if !retry { // a retry may have become a dead letter, which has no delay
		group, retry = bytes.CutPrefix(topic, []byte(message.DLQPrefix))
	}
	if retry || scan(props).delay > 0 {
		props = withoutTimer(props)
	}
	maphash.WriteComparable(&h, struct {
		flag, reconsumed int32
		retry            bool
	}{flag, reconsumed, retry})
	write(group)
	write(body)
	for name, value := range message.Properties(props) {
		if string(name) == PropertyAMQP {
			value = withoutUserID(value)
		}
		if !slices.Contains(brokerEditedProperties, string(name)) && !(retry && string(name) == message.PropertyDelayLevel) {
			write(name)
			write(value)
		}
	}
	return h.Sum64()
}

// member is one message of a request.
type member struct {
	flag, queue int32
	body, props []byte
	like        fingerprint
}

// members are the messages of a request; none if it is malformed.
func (e *Earlier) members(r *Request) (all []member) {
	add := func(flag int32, body, props []byte) {
		key, _ := message.Property(props, message.PropertyUniqueKey)
		queue := r.QueueID
		if len(all) < len(r.Queues) {
			queue = r.Queues[len(all)]
		}
		all = append(all, member{flag, queue, body, props, fingerprint{e.digest(r.Topic, flag, r.Reconsumed, body, props), string(key)}})
	}
	if !r.Batch {
		add(r.Flag, r.Body, r.Properties)
		return all
	}
	batch := message.NewBatchReader(r.Body)
	for flag, body, props, ok := batch.Next(); ok; flag, body, props, ok = batch.Next() {
		add(flag, body, props)
	}
	if batch.Err() != nil {
		return nil
	}
	return all
}

// fits reports whether a record that is like a member of a request is free, and agrees with the rest.
func (c *earlierRecord) fits(r *Request, m *member) bool {
	if c.priority != "" {
		if priority, _ := message.Property(m.props, message.PropertyPriority); string(priority) != c.priority {
			return false
		}
	}
	return !c.taken && (r.BornTime == 0 || r.BornTime == c.born) && (m.queue < 0 || m.queue == c.queue || c.anyQueue)
}

// free returns the records that match a member, from the first that is not taken.
func (e *Earlier) free(m *member) []*earlierRecord {
	list := e.records[m.like]
	for len(list) > 0 && list[0].taken {
		list = list[1:]
		e.records[m.like] = list
	}
	return list
}

// run gives each member its record, or nil: first to members[at], and to the others those that follow it without a gap. It says how many have none.
func (e *Earlier) run(r *Request, members []member, at int, first *earlierRecord) (records []*earlierRecord, missing int) {
	records, missing = make([]*earlierRecord, len(members)), at
	records[at] = first
	for i, end := at+1, first.end; i < len(members); i++ {
		list := e.free(&members[i])
		k, ok := slices.BinarySearchFunc(list, end, func(c *earlierRecord, at message.Position) int { return int(c.at - at) })
		if ok && list[k].fits(r, &members[i]) {
			records[i], end = list[k], list[k].end
		} else {
			missing++
		}
	}
	return records, missing
}

// take takes the records of a request; nil if it was not stored. With gaps, members may lack theirs.
func (e *Earlier) take(r *Request, members []member, gaps bool) []*earlierRecord {
	for at := range members {
		for _, first := range e.free(&members[at]) {
			if !first.fits(r, &members[at]) {
				continue
			}
			if records, missing := e.run(r, members, at, first); missing == 0 || gaps {
				for _, c := range records {
					if c != nil {
						c.taken = true
					}
				}
				return records
			}
		}
		if !gaps {
			break
		}
	}
	return nil
}
