package audit

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/clients"
)

const (
	readAction = "read messages"
	// readAuditPeriod is how often a tool or a stream that keeps reading a topic is audited.
	readAuditPeriod = time.Minute
	// maxTrackedReaders bounds the memory of such readers. Beyond it, they are audited sooner.
	maxTrackedReaders = 10_000
	// maxNamedMessages is the most messages that the audit event of a read names.
	maxNamedMessages = 100
)

// BodyAccess returns the audit entry for a caller who has read message bodies of a topic. messages has names from [MessageName]. An empty list
// means that the caller is reading the topic continuously.
func BodyAccess(topic string, messages []string) Change {
	look := Change{Action: readAction, Kind: "topic", Name: topic}
	if len(messages) > 0 {
		look.After = map[string]any{"count": len(messages), "messages": messages[:min(len(messages), maxNamedMessages)]}
	}
	return look
}

// MessageName names a stored message as the addresses of the HTTP API do.
func MessageName(shard string, position int64) string { return fmt.Sprintf("%s/%d", shard, position) }

// readerKey identifies a caller that reads a topic continuously.
type readerKey struct {
	user, token, key, topic string
	from                    netip.Addr
}

// ReadAuditIsDue reports whether a caller who keeps reading a topic has to be audited now. If so, it is due again after a minute. It does not
// block.
func (t *Trail) ReadAuditIsDue(c *clients.Caller, topic string) bool {
	who, now := readerKey{c.User, c.Token, c.Key, topic, c.Addr.Addr()}, time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if last, ok := t.readers[who]; ok && now.Sub(last) < readAuditPeriod {
		return false
	}
	if t.readers == nil || len(t.readers) >= maxTrackedReaders {
		t.readers = map[readerKey]time.Time{}
	}
	t.readers[who] = now
	return true
}
