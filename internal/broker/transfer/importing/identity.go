package importing

import (
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/message"
)

// Both brokers may deliver a delayed message or commit a transaction that was pending at the switch. The identity of a message is what both deliveries keep.
type identity struct {
	topic, key string
	born       int64
	attempts   int32
	body       uint32 // CRC
}

func identityOf(rec *message.Record) identity {
	id := identity{string(rec.Topic), property(rec, message.PropertyUniqueKey), rec.BornTime, rec.ReconsumeTimes, rec.BodyCRC}
	if isParked(rec) {
		id.topic = property(rec, message.PropertyRealTopic)
	}
	return id
}

// isParked reports whether a record is a pending delayed message or a half message.
func isParked(rec *message.Record) bool {
	topic := string(rec.Topic)
	return topic == message.TopicTimer || topic == message.TopicSchedule || topic == message.TopicHalf
}

// wasParked reports whether a record in an ordinary topic was a delayed message or a half message.
func wasParked(rec *message.Record) bool {
	return has(rec, message.PropertyRealTopic) || has(rec, message.PropertyTimerOutMs) || rec.SysFlag&message.FlagTransactionMask == message.FlagTransactionCommit
}

// copies are the shard's records with one identity.
type copies struct {
	delivered   bool
	timer, half *message.Record
}

func (c *copies) any() bool { return c.delivered || c.timer != nil || c.half != nil }

// findCopies looks for each record in its topic, among delayed messages and among half messages. For a recall it finds the timer with the key.
func (s *Service) findCopies(recs []*message.Record) ([]copies, error) {
	const locations = 3
	var ids []search.ID
	wanted := make([]identity, len(recs))
	for i, rec := range recs {
		wanted[i] = identityOf(rec)
		for _, topic := range [locations]string{wanted[i].topic, message.TopicTimer, message.TopicHalf} {
			ids = append(ids, search.ID{Topic: topic, Key: wanted[i].key})
		}
	}
	found := make([]copies, len(recs))
	err := s.Search.EachWithID(ids, func(n int, r *message.Record) {
		i, id := n/locations, identityOf(r)
		switch c := &found[i]; {
		case id != wanted[i] && (!isRecall(recs[i]) || id.topic != wanted[i].topic):
		case string(r.Topic) == message.TopicTimer:
			c.timer = r
		case string(r.Topic) == message.TopicHalf:
			c.half = r
		default:
			c.delivered = true
		}
	})
	return found, err
}

func isRecall(rec *message.Record) bool {
	return string(rec.Topic) == message.TopicTimer && has(rec, message.PropertyTimerDeleteKey)
}
