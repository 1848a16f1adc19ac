package metrics

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// Why an offset jumps.
const (
	JumpDeleted = "retention or a purge deleted messages before they were consumed"
	JumpBeyond  = "a consumer asked for an offset beyond the end of its queue"
	JumpBack    = "a consumer moved it back"
	JumpAhead   = "a consumer skipped messages that it was not given"
)

type jump struct {
	sample.Jump
	at time.Time
}

// Jumped records that the offset of a group has jumped by a number of messages.
func (m *Meters) Jumped(group, topic string, messages int64, cause string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	j := m.jumps[group]
	j.at = time.Now()
	if messages >= j.Messages {
		j.Jump = sample.Jump{Topic: topic, Messages: messages, Cause: cause}
	}
	m.jumps[group] = j
}

// Jumps returns the largest recent jump of each group.
func (m *Meters) Jumps() map[string]*sample.Jump {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := map[string]*sample.Jump{}
	for group, j := range m.jumps {
		all[group] = &j.Jump
	}
	return all
}
