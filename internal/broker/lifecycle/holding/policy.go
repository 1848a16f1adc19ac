package holding

import (
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Policy says how far retention waits for the holders of a topic.
type Policy struct {
	// Spares says that the retention of the server deletes no awaited message.
	Spares bool
	// Keeps says that the topic's own retention does not either. Absent groups hold too, and without a group all messages are awaited.
	Keeps bool
	// Promise is the age up to which retention-bytes and a full disk leave the messages of a topic with its own retention; 0 for another
	// topic, and for one that outlasts the log.
	Promise time.Duration
}

// Protects reports whether some messages may have to stay when the log is deleted.
func (p Policy) Protects() bool { return p.Spares || p.Promise > 0 }

// PolicyOf returns the policy of a topic or a light queue. REQUIRES: the state lock, shared.
func (s *Service) PolicyOf(name string) (p Policy) {
	c, light := s.store.Config(), message.IsLight(name)
	if parent, _, lite := queue.SplitLite(name); lite {
		name = parent
	}
	var attributes map[string]string
	switch t := s.store.Topics.Get([]byte(name)); {
	case t == nil && !light, t != nil && t.Compacted(), isParking(name):
		return p
	case t != nil:
		attributes = t.Attributes
	}
	own := entry.RetentionTime(attributes)
	p.Keeps = !light && s.keeps(name)
	overrides := own != 0 && !(light && c.Outlasts(own)) // no light queue outlives the log by itself
	p.Spares = p.Keeps || !overrides && !c.DeleteUnconsumed && attributes[entry.AttributeUnconsumed] != entry.DeleteUnconsumed
	if entry.HasOwnRetention(attributes) && !c.Outlasts(own) && !light {
		p.Promise = own
		if own == 0 {
			p.Promise = c.RetentionTime
		}
	}
	return p
}

// isParking reports whether a topic has the messages that wait for their time or their commit. Their views keep those.
func isParking(topic string) bool {
	return topic == message.TopicSchedule || topic == message.TopicTimer || topic == message.TopicHalf
}

// keeps reports whether a topic has retention.unconsumed=keep. The retries and dead letters of a group inherit that from the group's topics,
// unless they have a retention of their own. REQUIRES: the state lock, shared.
func (s *Service) keeps(name string) bool {
	st := s.store
	t := st.Topics.Get([]byte(name))
	if t == nil || t.Compacted() {
		return false
	}
	if name[0] != '%' || t.Attributes[entry.AttributeUnconsumed] != "" || entry.HasOwnRetention(t.Attributes) {
		return t.KeepsUnconsumed()
	}
	group, ok := message.GroupOfRetryTopic(name)
	if !ok {
		group, ok = strings.CutPrefix(name, message.DLQPrefix)
	}
	keeping := func(source string) bool { return source[0] != '%' && s.keeps(source) }
	if group, source, popped := strings.Cut(group, "+"); popped {
		return ok && st.Offsets.Named(group, source) != nil && keeping(source)
	}
	return ok && slices.ContainsFunc(st.Offsets.TopicsOf(group), keeping)
}
