package audit

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/clients"
)

const (
	// lookPeriod is how often a tool or a stream that keeps reading a topic is audited.
	lookPeriod = time.Minute
	// maxLookers bounds the memory of such readers. Beyond it, they are audited sooner.
	maxLookers = 10_000
	// maxLookedAt is how many of its messages a look names.
	maxLookedAt = 100
)

// Look is the change that says that somebody has seen the bodies of a topic's messages, which [MessageName] names. Without names, the caller
// has read on in the topic.
func Look(topic string, messages []string) Change {
	look := Change{Action: "read messages", Kind: "topic", Name: topic}
	if len(messages) > 0 {
		look.After = map[string]any{"count": len(messages), "messages": messages[:min(len(messages), maxLookedAt)]}
	}
	return look
}

// MessageName names a stored message as the addresses of the HTTP API do.
func MessageName(shard string, position int64) string { return fmt.Sprintf("%s/%d", shard, position) }

// looker is somebody who keeps reading a topic.
type looker struct {
	user, token, key, topic string
	from                    netip.Addr
}

// LookIsDue reports whether a caller who keeps reading a topic has to be audited now. If so, it is due again after a minute. It does not block.
func (t *Trail) LookIsDue(c *clients.Caller, topic string) bool {
	who, now := looker{c.User, c.Token, c.Key, topic, c.Addr.Addr()}, time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if last, ok := t.lookers[who]; ok && now.Sub(last) < lookPeriod {
		return false
	}
	if t.lookers == nil || len(t.lookers) >= maxLookers {
		t.lookers = map[looker]time.Time{}
	}
	t.lookers[who] = now
	return true
}
