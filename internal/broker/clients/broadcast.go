package clients

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/group"
)

// Attributes of a group.
const (
	AttributeProgress = "broadcast.progress"
	AttributeRetry    = "broadcast.retry"
)

// PropertyMember is a property of messages in a retry topic: the member that they are for.
const PropertyMember = "BROADCAST_MEMBER"

// broadcasts says whether a client is a member of a group in broadcast mode.
func (t *Table) broadcasts(c *Client, group []byte) bool {
	if c == nil {
		return false
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	m := c.consumers[string(group)]
	return m != nil && m.Model == Broadcasting
}

// MemberOf is the name under which a client's progress is kept when the server keeps it for each member; "" when it does not.
func (t *Table) MemberOf(g *group.Group, c *Client) string {
	if g == nil || len(g.Attributes) == 0 || g.Attributes[AttributeProgress] != "server" || !t.broadcasts(c, []byte(g.Name)) ||
		len(c.ID) > maxClient || strings.ContainsRune(c.ID, 0) {
		return ""
	}
	return store.MemberName(g.Name, c.ID)
}

// RetryMember is the client that a group's retries are for when each member has its own; "" when they are for any.
func (t *Table) RetryMember(g *entry.Group, c *Client) string {
	if len(g.Attributes) == 0 || g.Attributes[AttributeRetry] != "member" || !t.broadcasts(c, []byte(g.Name)) {
		return ""
	}
	return c.ID
}
