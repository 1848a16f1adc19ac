package clients

import (
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// CheckProtocol keeps Kafka's consumers and all others out of each other's groups, because neither would leave queues to the other.
func (t *Table) CheckProtocol(group, protocol string) error {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for member := range t.groups[group] {
		if traits := member.Traits(); traits.Coordinated != admission.TraitsOf(protocol).Coordinated {
			theirs := "RocketMQ"
			if traits.Coordinated || traits.Memberless {
				theirs = traits.Title
			}
			return refusal.New(refusal.Conflict, "group %s has members that use %s's protocol, and a group uses one protocol at a time: stop them, or use another group", group, theirs)
		}
		break // the others are of the same kind
	}
	return nil
}

// UsesKafka reports whether a group's members are Kafka's or, without members, whether a Kafka consumer has committed to this leader.
// A consumer that assigns partitions itself shows only in its commits.
func (t *Table) UsesKafka(group string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for member := range t.groups[group] {
		return member.Traits().Coordinated // the others are of the same kind
	}
	_, committed := t.kafkaCommitted[group]
	return committed
}

// RecordKafkaCommit records a commit of a Kafka consumer for a group that exists.
func (t *Table) RecordKafkaCommit(group string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	put(&t.kafkaCommitted, group)
}

// ForgetKafkaCommits is called when a group is deleted, or gets another kind of consumer.
func (t *Table) ForgetKafkaCommits(group string) {
	if !t.UsesKafka(group) { // as a rule, and then pulls need not wait for the exclusive lock
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.kafkaCommitted, group)
}
