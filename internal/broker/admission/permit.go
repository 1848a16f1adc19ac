package admission

import (
	"fmt"
	"net/url"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// The tables of records by which a broker admits requests. A permit is true for what may be used, and false once its application has ended. Part of
// the on-disk format.
const (
	Policies        = "policies"
	TopicPermits    = "topic-permits"
	GroupPermits    = "group-permits"
	ProducerPermits = "producer-permits"
	BroadcastBans   = "broadcast-bans" // has the consumer groups that may not broadcast
)

// Policy is the part of the user and environment settings that a broker enforces. Each record of Policies sets some of its fields.
type Policy struct {
	Secured     bool   `json:"secured,omitempty"`     // there are users
	Environment string `json:"environment,omitempty"` // its name, once one is set
	Controlled  bool   `json:"controlled,omitempty"`  // topics and groups are applied for
	URL         string `json:"url,omitempty"`         // at which people reach the server
}

// Audited reports whether a single server stores the audit trail.
func (p *Policy) Audited() bool { return p.Secured || p.Environment != "" }

// needsPermit reports whether a controlled environment restricts an action. The server itself, which has no address, may define any name.
func needsPermit(id *Identity, action Action) bool {
	return action == Use || action == Define && id.Addr.IsValid()
}

// checkPermit refuses a name that the controlled environment has not approved.
func (s *State) checkPermit(on *Resource) error {
	switch on.Kind {
	case Topic:
		return s.topicPermit(on.Name)
	case Group:
		if message.IsLight(on.Name) && message.IsLight(OwnerTopic(on.Topic)) {
			return nil
		}
		return s.groupPermit(on.Name)
	case Producer:
		if err := s.topicPermit(on.Topic); err != nil {
			return err
		}
		return s.permit(ProducerPermits, "producer", on.Name, IsToolProducer(on.Name) && !hasPrefix(on.Topic, message.RetryPrefix))
	default:
		return nil
	}
}

// topicPermit lets a topic be used if it exists or is approved. Those for retries and dead letters go with their group, and a lite topic
// with its parent.
func (s *State) topicPermit(name []byte) error {
	name = OwnerTopic(name)
	exists := s.Topics.Get(name) != nil || message.IsLight(name)
	if !exists {
		for _, prefix := range []string{message.RetryPrefix, message.DLQPrefix} {
			if hasPrefix(name, prefix) {
				return s.groupPermit(name[len(prefix):])
			}
		}
	}
	return s.permit(TopicPermits, "topic", name, exists)
}

func (s *State) groupPermit(name []byte) error {
	return s.permit(GroupPermits, "group", name, s.Groups.Get(name) != nil || hasPrefix(name, message.SystemGroupPrefix))
}

// permit refuses a name whose permit has ended, and a name without a permit unless needsNone is set.
func (s *State) permit(table, kind string, name []byte, needsNone bool) error {
	permit := s.Records.Table(table).Get(name)
	if permit == nil && needsNone || permit != nil && permit.Value == "true" {
		return nil
	}
	p, shown := &s.Policy, string(name)
	if message.ValidGroup(shown) != nil { // the text has a command that people copy
		shown = "NAME"
	}
	why := "is not approved"
	next := fmt.Sprintf("apply with `metaq apply %s '%s'` or at %s/console/applications/new?kind=%[1]s&name=%[4]s", kind, shown, p.URL, url.QueryEscape(shown))
	if permit != nil {
		why, next = "is no longer approved", fmt.Sprintf("renew it with `metaq application renew %s '%s'` or at %s/console/applications", kind, shown, p.URL)
	}
	return &refusal.Error{Reason: refusal.NoPermission, Next: next, Text: fmt.Sprintf("%s %.255q %s in the environment %s: %s", kind, string(name), why, p.Environment, next)}
}

func hasPrefix(name []byte, prefix string) bool {
	return len(name) >= len(prefix) && string(name[:len(prefix)]) == prefix
}

// IsToolProducer reports whether a producer group is one that clients and tools use for themselves: for retries, traces and single
// messages.
func IsToolProducer(name []byte) bool {
	switch string(name) {
	case "", "CLIENT_INNER_PRODUCER", "metaq-cli", "metaq-trace":
		return true
	}
	return hasPrefix(name, "_INNER_TRACE_PRODUCER")
}
