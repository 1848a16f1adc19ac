package sending

import (
	"bytes"
	"strconv"

	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// scanned is the result of one scan of a message's properties.
type scanned struct {
	keyAt, keyLen int // of the unique key's value
	tagAt, tagLen int
	keysAt        int // of the value of KEYS
	keysLen       int
	delay         int32 // delay level
	invalidDelay  bool  // which is not a number
	timer         byte  // which timer property: 0 none, 1 seconds, 2 ms, 3 absolute, 4 PropertyStartDeliverTime; the first in this order counts
	timerAt       int
	timerLen      int
	half          bool // half message of a transaction
	group         bool // names a producer group
	receipt       bool // has a pop receipt, which is not the producer's to give
	vouched       bool // has one of vouchedProperties, or PropertyAMQP
	own           bool // has a property that the broker would add
	parked        bool // has been timed before
	sharded       bool // has a sharding key
	priority      bool
	lite          bool // names a light queue of its topic
	lightsAt      int  // of the value that names light queues
	lightsLen     int
	numbered      bool // has offsets in them, which are the broker's to say
}

// PropertyStartDeliverTime is how applications written for hosted RocketMQ name a time of delivery, in ms. It is theirs, and never taken away.
const PropertyStartDeliverTime = "__STARTDELIVERTIME"

// timed reports whether the message is to be delivered later. One that was timed before has had its delay.
func (s *scanned) timed() bool { return s.delay > 0 || s.timer != 0 && !s.parked }

func (s *scanned) tag(props []byte) []byte { return props[s.tagAt : s.tagAt+s.tagLen] }

func (s *scanned) tagHash(props []byte) int32 {
	return message.TagHash(s.tag(props))
}

// scan returns the scanned properties by value, for callers to which the copy does not matter.
func scan(props []byte) (s scanned) {
	s.read(props)
	return s
}

// read looks at each property once. REQUIRES: s is empty.
func (s *scanned) read(props []byte) {
	const wait = message.PropertyWait + "\x01true\x02" // the Java client sends it with each message
	for at := 0; at < len(props); {
		if len(props)-at >= len(wait) && string(props[at:at+len(wait)]) == wait {
			at += len(wait)
			continue
		}
		end := bytes.IndexByte(props[at:], 2)
		if end < 0 {
			end = len(props) - at
		}
		entry := props[at : at+end]
		if sep := bytes.IndexByte(entry, 1); sep > 0 && sep < len(entry)-1 {
			s.property(entry[:sep], entry[sep+1:], at+sep+1)
		}
		at += end + 1
	}
}

func (s *scanned) property(name, value []byte, at int) {
	switch string(name) {
	case message.PropertyUniqueKey:
		s.keyAt, s.keyLen = at, len(value)
	case message.PropertyTags:
		s.tagAt, s.tagLen = at, len(value)
	case message.PropertyKeys:
		s.keysAt, s.keysLen = at, len(value)
	case message.PropertyDelayLevel:
		n, err := strconv.ParseInt(string(value), 10, 32)
		s.delay, s.invalidDelay = int32(n), err != nil
	case message.PropertyTimerDelaySec:
		s.setTimer(1, at, len(value))
	case message.PropertyTimerDelayMs:
		s.setTimer(2, at, len(value))
	case message.PropertyTimerDeliverMs:
		s.setTimer(3, at, len(value))
	case PropertyStartDeliverTime:
		s.setTimer(4, at, len(value))
	case message.PropertyTimerOutMs:
		s.parked = true
	case message.PropertyHalf:
		s.half = string(value) == "true"
	case message.PropertyProducerGroup:
		s.group = true
	case message.PropertyPopReceipt:
		s.receipt, s.vouched = true, true
	case PropertyAMQP, PropertyExchange, PropertyDeaths, PropertyFurtherKeys, PropertyWaited, PropertyDelayed, propertyQueue, message.PropertyBinding,
		message.PropertyRetryTopic, message.PropertyLastAttempt, txn.PropertySender:
		s.vouched = true
	case message.PropertyShardingKey:
		s.sharded = true
	case message.PropertyPriority:
		s.priority = true
	case message.PropertyLiteTopic:
		s.lite = true
	case message.PropertyMultiDispatch:
		s.lightsAt, s.lightsLen = at, len(value)
	case message.PropertyMultiQueueOffset:
		s.numbered = true
	case message.PropertyRegion, message.PropertyTraceOn, message.PropertyCluster:
		s.own = true
	}
}

func (s *scanned) setTimer(kind byte, at, n int) {
	if s.timer == 0 || kind <= s.timer { // of two with the same name the later one counts
		s.timer, s.timerAt, s.timerLen = kind, at, n
	}
}
