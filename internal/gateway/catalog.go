package gateway

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Catalog is a read-only view of this node's replica of the control shard, which knows all topics, groups and users. The replica may trail its
// leader. The methods mean what those of [broker.Broker] do.
type Catalog struct{ control *broker.Broker }

// Catalog returns this node's catalog.
func (g *Gateway) Catalog() Catalog { return Catalog{g.router.Catalog()} }

// Config returns the settings, which must not be changed.
func (c Catalog) Config() *broker.Config { return c.control.Config() }

// Controlled reports whether new topics and groups need approval.
func (c Catalog) Controlled() bool { return c.control.Controlled() }

// Secured reports whether there are users.
func (c Catalog) Secured() bool { return c.control.Secured() }

// Topic finds a topic of any shard.
func (c Catalog) Topic(name string) (entry.Topic, bool) { return c.control.CatalogTopic(name) }

// Topics lists all topics.
func (c Catalog) Topics() []entry.Topic {
	list, _, _ := c.control.Registry.Topics()
	return list
}

// ChangedTopics names the topics that have changed since an earlier call.
func (c Catalog) ChangedTopics(since int64) (names []string, next int64, complete bool) {
	return c.control.ChangedTopics(since)
}

// Group finds a consumer group.
func (c Catalog) Group(name string) (entry.Group, bool) { return c.control.Group(name) }

// Groups lists all consumer groups.
func (c Catalog) Groups() []entry.Group {
	list, _, _ := c.control.Registry.Groups()
	return list
}

// Changed returns a channel that is closed at the next change of a topic or a group.
func (c Catalog) Changed() <-chan struct{} { return c.control.CatalogChanged() }

// Subscribes reports whether a connected member of a group subscribes to a topic. Only the control shard's leader knows the members.
func (c Catalog) Subscribes(group, topic string) bool {
	return c.control.Clients.SubscriptionOf(group, topic) != nil
}

// CheckProtocol fails if a group has members that cannot share it with those of a protocol.
func (c Catalog) CheckProtocol(group, protocol string) error {
	return c.control.Clients.CheckProtocol(group, protocol)
}

// CheckFormat fails while a node of the cluster cannot read a data format.
func (c Catalog) CheckFormat(format int) error { return c.control.CheckFormat(format) }

// Now is the broker's time, in ms since 1970.
func (c Catalog) Now() int64 { return c.control.Admin(nil).Now() }

// Leader returns the leader of the control shard.
func (c Catalog) Leader() broker.Leader { return c.control.Leader() }

// InTerm returns a context in which changes are stored only while this node leads the control shard in a term.
func (c Catalog) InTerm(ctx context.Context, term uint64) context.Context {
	return c.control.InTerm(ctx, term)
}

// Admit returns nil if a caller may perform an action, and otherwise records the denial.
func (c Catalog) Admit(by *broker.Caller, action admission.Action, on admission.Resource) error {
	return c.control.Admit(by, action, on)
}

// Permits is Admit without a record of the denial.
func (c Catalog) Permits(by *broker.Caller, action admission.Action, on admission.Resource) bool {
	return c.control.Permits(by, action, on)
}

// RequiresAuthentication reports whether require-authentication is true.
func (c Catalog) RequiresAuthentication() bool { return c.control.RequiresAuthentication() }

// Authenticates reports whether credentials are checked, though they need not be required.
func (c Catalog) Authenticates() bool { return c.Config().Authentication != config.AuthenticationOff }

// Authenticated reports whether an identity has valid credentials.
func (c Catalog) Authenticated(id *broker.Identity) bool { return c.control.Authenticated(id) }

// KeyWith returns the user and the ID of the key that has a secret. The ID is empty if no key has.
func (c Catalog) KeyWith(accessKey, secret string) (user, key string) {
	return c.control.KeyWith(accessKey, secret)
}

// KeyThatSigned is KeyWith for the signature of a text.
func (c Catalog) KeyThatSigned(accessKey string, text, signature []byte) (user, key string) {
	return c.control.KeyThatSigned(accessKey, text, signature)
}

// KeyThatProved is KeyWith for a proof of SCRAM. It also returns the server's signature.
func (c Catalog) KeyThatProved(accessKey, mechanism, authMessage string, proof []byte) (user, key string, signature []byte) {
	return c.control.KeyThatProved(accessKey, mechanism, authMessage, proof)
}
