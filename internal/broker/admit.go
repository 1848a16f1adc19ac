package broker

import (
	"github.com/metaqio/metaq/internal/broker/admission"
)

// Admit is [admission.Check] for a request without messages. It works on any replica, and must not be called in a pass.
func (b *Broker) Admit(c *Caller, action admission.Action, on admission.Resource) error {
	return b.store.Admit(&c.Identity, action, on, 0)
}

// Admit is [Broker.Admit] in a pass.
func (l *Loop) Admit(c *Caller, action admission.Action, on admission.Resource) error {
	return l.pass.tx.Admit(&c.Identity, action, on, 0)
}

// admitSend asks whether a caller may send messages of a size to a topic.
func (l *Loop) admitSend(c *Caller, topic []byte, bytes int) error {
	return l.pass.tx.Admit(&c.Identity, admission.Send, admission.Resource{Kind: admission.Topic, Name: topic}, bytes)
}

// admitConsume asks whether a caller may consume a topic as a member of a group.
func (l *Loop) admitConsume(c *Caller, group, topic []byte) error {
	return l.Admit(c, admission.Consume, admission.Resource{Kind: admission.Group, Name: group, Topic: topic})
}

// Secured says whether there are users. It may be called in a pass.
func (b *Broker) Secured() bool { return b.store.Secured() }
