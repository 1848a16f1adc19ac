package admission

import (
	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/message"
)

// AdmittedRead is the result of [CheckRead]. Delivering messages to a group requires it, because it is the only access to the read gates:
// rate limits and circuit breakers. A request that has waited needs a new one.
type AdmittedRead struct {
	reader *Identity
	gates  *readgate.Set
}

// CheckRead applies the rights to a group and a topic that it wants to consume. It keeps id.
func CheckRead(s *State, id *Identity, group, topic []byte) (AdmittedRead, error) {
	on := Consumption(group, topic)
	if id.Traits().Coordinated { // its fetches name no group; that right is checked when a member joins or commits
		on = Resource{Kind: Topic, Name: topic}
	}
	if err := Check(s, id, Consume, on); err != nil {
		return AdmittedRead{}, err
	}
	if string(group) == toolsGroup {
		if err := CheckBodies(s, id, topic); err != nil {
			return AdmittedRead{}, err
		}
	}
	return AdmittedRead{id, s.Gates}, nil
}

// Allow asks the gates how many of the wanted messages the reader may take now.
func (a AdmittedRead) Allow(r readgate.Reader, wanted int) readgate.Grant {
	r.User = a.reader.User
	return a.gates.Allow(r, wanted)
}

// Delivered tells the gates what the reader has taken.
func (a AdmittedRead) Delivered(r readgate.Reader, d readgate.Delivery) {
	r.User = a.reader.User
	a.gates.Delivered(r, d)
}

// CheckMessage decides on a stored message that a request has found by its position or key. The right to the topic that stores the message
// is enough, and so is the right to its owner. A dead letter belongs to its group alone.
func CheckMessage(s *State, id *Identity, rec *message.Record) error {
	topic := rec.Topic
	if o := s.presentOwnerOf(rec); !o.Dead && !Permits(s, id, ReadMessages, Resource{Kind: Topic, Name: topic}) {
		if len(o.Group) > 0 && Permits(s, id, ReadMessages, Resource{Kind: Group, Name: o.Group}) {
			return nil
		}
		topic = o.Topic
	}
	return Check(s, id, ReadMessages, Resource{Kind: Topic, Name: topic})
}
