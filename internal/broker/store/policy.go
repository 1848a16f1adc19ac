package store

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/message"
)

// The tables of records by which a broker admits requests. A permit is true for what may be used, and false once its application has ended. Part of
// the on-disk format.
const (
	Policies        = "policies"
	TopicPermits    = "topic-permits"
	GroupPermits    = "group-permits"
	ProducerPermits = "producer-permits"
)

// Policy is what users and the environment mean to a broker. Each record of Policies sets some of its fields.
type Policy struct {
	Secured     bool   `json:"secured,omitempty"`     // there are users
	Environment string `json:"environment,omitempty"` // its name, once one is set
	Controlled  bool   `json:"controlled,omitempty"`  // topics and groups are applied for
	URL         string `json:"url,omitempty"`         // at which people reach the server

	changes int64 // of the records
}

// Audited says whether the audit trail is stored.
func (p *Policy) Audited() bool { return p.Secured || p.Environment != "" }

// Policy is the one in force. It must not be changed.
func (s *Store) Policy() *Policy {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	return s.policy()
}

// Secured says whether there were users when the last Tx began. It takes no lock.
func (s *Store) Secured() bool {
	p := s.lastPolicy.Load()
	return p != nil && p.Secured
}

// policy is Policy. REQUIRES: the state lock, shared.
func (s *Store) policy() *Policy {
	if p := s.lastPolicy.Load(); p != nil && p.changes == s.Records.Changes() {
		return p
	}
	p, parts := &Policy{changes: s.Records.Changes()}, s.Records.Table(Policies)
	for _, r := range parts.After("", parts.Len()) {
		if err := json.Unmarshal([]byte(r.Value), p); err != nil {
			s.Log.Error("a policy cannot be read", "key", r.Key, "error", err)
		}
	}
	s.lastPolicy.Store(p)
	return p
}

// AdmitAdministrator refuses administration without a login, once there are users, unless it comes from loopback or from one of some networks.
func (p *Policy) AdmitAdministrator(from netip.Addr, allowed []netip.Prefix) error {
	from = from.Unmap().WithZone("")
	if !p.Secured || from.IsLoopback() || slices.ContainsFunc(allowed, func(n netip.Prefix) bool { return n.Contains(from) }) {
		return nil
	}
	return &refusal.Error{Reason: refusal.NoPermission, Setting: "classic-admin-from", Text: fmt.Sprintf("this server has users, so it accepts administration "+
		"without a login only from loopback, not from %s: use the console or the HTTP API, or add the address to the setting classic-admin-from", from)}
}

// admit refuses what has no permit, unless it needs none, and what has lost it. REQUIRES: the state lock, shared.
func (s *Store) admit(table, kind string, name []byte, needsNone bool) error {
	permit := s.Records.Table(table).Get(name)
	if permit == nil && needsNone || permit != nil && permit.Value == "true" {
		return nil
	}
	p, shown := s.policy(), string(name)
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

// admitTopic lets a topic be used if it exists or is approved. Those for retries and dead letters go with their group.
func (s *Store) admitTopic(name []byte) error {
	exists := s.Topics.Get(name) != nil || message.IsLight(name)
	if !exists {
		for _, prefix := range []string{message.RetryPrefix, message.DLQPrefix} {
			if group, ok := strings.CutPrefix(string(name), prefix); ok {
				return s.admitGroup([]byte(group))
			}
		}
	}
	return s.admit(TopicPermits, "topic", name, exists)
}

func (s *Store) admitGroup(name []byte) error {
	return s.admit(GroupPermits, "group", name, s.Groups.Get(name) != nil || hasPrefix(name, message.SystemGroupPrefix))
}

func hasPrefix(name []byte, prefix string) bool {
	return len(name) >= len(prefix) && string(name[:len(prefix)]) == prefix
}

// IsToolProducer says whether a producer group is one that clients and tools use for themselves: for retries, traces and single messages.
func IsToolProducer(name []byte) bool {
	switch string(name) {
	case "", "CLIENT_INNER_PRODUCER", "metaq-cli", "metaq-trace":
		return true
	}
	return hasPrefix(name, "_INNER_TRACE_PRODUCER")
}

// AdmitSend refuses a topic or a producer group that is not approved. REQUIRES: Policy.Controlled.
func (tx *Tx) AdmitSend(topic, producer []byte) error {
	if err := tx.store.admitTopic(topic); err != nil || hasPrefix(topic, message.RetryPrefix) { // consumers send there
		return err
	}
	return tx.store.admit(ProducerPermits, "producer", producer, IsToolProducer(producer))
}

// AdmitConsumer refuses a consumer group that a controlled environment has not approved.
func (tx *Tx) AdmitConsumer(group, topic []byte) error {
	if !tx.Policy.Controlled || message.IsLight(group) && message.IsLight(topic) {
		return nil
	}
	return tx.store.admitGroup(group)
}

// AdmitNewTopic refuses to make a topic that a controlled environment has not approved.
func (s *Store) AdmitNewTopic(name string) error { return s.admitNew(s.admitTopic, name) }

// AdmitNewGroup is AdmitNewTopic for a consumer group.
func (s *Store) AdmitNewGroup(name string) error { return s.admitNew(s.admitGroup, name) }

func (s *Store) admitNew(admit func([]byte) error, name string) error {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	if !s.policy().Controlled {
		return nil
	}
	return admit([]byte(name))
}
