package approval

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Kind is the kind of resource that an application is for.
type Kind string

// The kinds of resources.
const (
	Topic    Kind = "topic"
	Group    Kind = "group"    // a consumer group
	Producer Kind = "producer" // a producer group

	Subscription Kind = "subscription" // a consumer group's subscription to a topic of another owner
)

const retentionAttribute = entry.AttributeRetentionTime

var permitTables = map[Kind]records.Table[bool]{Topic: admission.TopicPermits, Group: admission.GroupPermits, Producer: admission.ProducerPermits}

// permits returns the table of permits for the kind, or "" for a subscription, which needs no permit.
func (k Kind) permits() records.Table[bool] { return permitTables[k] }

func (k Kind) key(name string) string { return string(k) + "/" + name }

// stored returns the stored form of a name of this kind.
func (k Kind) stored(name string) string { return names.Stored(string(k), name) }

func (k Kind) shown(name string) string { return names.Shown(string(k), name) }

func (k Kind) check() error {
	if k.permits() == "" && k != Subscription {
		return invalid("kind is %.64q; topic, group (of consumers), producer and subscription are possible", k)
	}
	return nil
}

// Resource is a topic or a group.
type Resource struct {
	Kind    Kind      `json:"kind" enum:"topic,group,producer,subscription"`
	Name    string    `json:"name"`
	Owner   string    `json:"owner,omitempty"`
	Expires time.Time `json:"expires,omitzero"`
}

// reserved reports whether a name is the server's or a tool's own. Those are neither applied for nor do they expire.
func (s *Service) reserved(kind Kind, name string) bool {
	switch kind {
	case Subscription:
		topic, group := SplitSubscription(name)
		return s.reserved(Topic, topic) || s.reserved(Group, group)
	case Producer:
		return admission.IsToolProducer([]byte(name))
	case Group:
		return message.IsLight(name) || message.IsSystemGroup(name) || letters.ReturnsToTopics(name) || message.IsPredefinedGroup(name) && s.exists(Group, name)
	}
	c := s.b.Config()
	return message.IsLight(name) || message.IsSystemTopic(name) || strings.HasPrefix(name, message.RetryPrefix) || strings.HasPrefix(name, message.DLQPrefix) ||
		name == c.Cluster || name == c.Name || name == message.ReplyTopic(c.Cluster) || name == message.TopicUndelivered || slices.Contains(s.b.Registry.Shards(), name)
}

// exists reports whether a topic or a consumer group is there, or a producer group may send.
func (s *Service) exists(kind Kind, name string) (ok bool) {
	switch kind {
	case Topic:
		_, ok = s.b.CatalogTopic(name)
	case Group:
		_, ok = s.b.Group(name)
	case Producer:
		permit, _ := kind.permits().Get(s.records, name)
		ok = permit.Value
	}
	return ok
}

// names lists what exists of a kind, in no order.
func (s *Service) names(kind Kind) (names []string) {
	switch kind {
	case Topic:
		names = s.b.Admin(onBehalfOf("")).TopicNames()
	case Group:
		names = s.b.Admin(onBehalfOf("")).GroupNames()
	case Producer:
		for permit := range kind.permits().Ascend(s.records, "") {
			if permit.Value {
				names = append(names, permit.Key)
			}
		}
	}
	return names
}

// unowned lists, in order, the names of a kind that come after a key and that no application claims.
func (s *Service) unowned(kind Kind, after string) []string {
	names := slices.DeleteFunc(s.names(kind), func(name string) bool {
		key := kind.key(name)
		if key <= after || s.reserved(kind, name) {
			return true
		}
		a, _ := applications.Get(s.records, key)
		return a.Value.live()
	})
	slices.Sort(names)
	return names
}

// Unowned returns a page of the resources that can be adopted, by kind and name. The query's state and owner are ignored.
func (s *Service) Unowned(c *broker.Caller, q Query) (list []Resource, next string, err error) {
	if err := s.b.Admit(c, admission.View, admission.Application.Any()); err != nil {
		return nil, "", err
	}
	var last string
	for _, kind := range []Kind{Group, Producer, Topic} {
		if q.Kind != "" && q.Kind != kind {
			continue
		}
		for _, name := range s.unowned(kind, q.Cursor) {
			if len(list) == q.limit() {
				return list, last, nil
			}
			t, _ := trials.Get(s.records, kind.key(name))
			list, last = append(list, Resource{Kind: kind, Name: name, Expires: t.Value.Expires}), t.Key
		}
	}
	return list, "", nil
}

// MayAdopt reports whether a caller may apply for an existing topic or group: it is not reserved, and no application of another user claims it.
func (s *Service) MayAdopt(c *broker.Caller, kind Kind, name string) bool {
	name = kind.stored(name)
	a, _ := applications.Get(s.records, kind.key(name))
	return s.b.Permits(c, admission.Apply, admission.Application.Named(kind.key(name))) && !s.reserved(kind, name) &&
		(!a.Value.live() || s.requireOwner(c, &a.Value) == nil)
}

// onBehalfOf returns the server's internal caller, acting for user if one is given. The caller has no address, and therefore needs no
// permit.
func onBehalfOf(user string) *broker.Caller {
	return &broker.Caller{Identity: broker.Identity{Protocol: admission.Approval, User: cmp.Or(user, audit.Server), Role: admission.Operator}}
}

// changedBy returns the request of an application without the queues and the retention that were approved before. An operator may have
// changed those since, and a request for something else must not undo that.
func (s *Service) changedBy(a *Application) *Request {
	r := a.Request
	if a.Previous == nil || !s.exists(r.Kind, r.Name) {
		return &r
	}
	if r.Queues == a.Previous.Queues {
		r.Queues = 0
	}
	if r.RetentionHours == a.Previous.RetentionHours {
		r.RetentionHours = 0
	}
	return &r
}

// provision creates or updates a topic or consumer group as the request specifies.
func (s *Service) provision(ctx context.Context, c *broker.Caller, r *Request) error {
	admin := s.b.Admin(onBehalfOf(c.User))
	switch r.Kind {
	case Topic:
		_, exists := s.b.CatalogTopic(r.Name)
		_, err := admin.EditTopic(ctx, r.Name, "", func(old *entry.Topic) (*entry.Topic, error) { return s.provided(r, old, exists), nil })
		return err
	case Group:
		g, ok := s.b.Group(r.Name)
		if !ok {
			g = entry.DefaultGroup(r.Name)
		}
		g.Attributes, g.BroadcastEnable = nil, r.Broadcast
		return admin.PutGroup(ctx, g)
	}
	return nil
}

// provided is the configuration that a request gives a topic on a shard. A topic that exists gets no further shards.
func (s *Service) provided(r *Request, old *entry.Topic, exists bool) *entry.Topic {
	n := cmp.Or(int32(r.Queues), s.b.Config().DefaultQueues)
	t := entry.Topic{ReadQueues: n, WriteQueues: n, Perm: config.PermReadWrite}
	if old != nil {
		t = *old
		if r.Queues > 0 {
			t.ReadQueues, t.WriteQueues = max(t.ReadQueues, n), n // what is in the others stays readable
		}
	} else if exists {
		return nil
	}
	t.Attributes = map[string]string{}
	if r.RetentionHours > 0 {
		t.Attributes["+"+retentionAttribute] = fmt.Sprintf("%dh", r.RetentionHours)
	}
	if limit := s.limitOf(r); limit > 0 {
		t.Attributes["+"+limitconfig.Messages] = strconv.FormatInt(limit, 10)
	}
	return &t
}

// limitOf returns the limit in messages per second that the environment gives an approved topic, or 0 for no limit.
func (s *Service) limitOf(r *Request) int64 {
	return (r.Rate*int64(s.Environment().LimitPercent) + 99) / 100
}

// reconfigures reports whether provision would change an existing topic or group.
func (s *Service) reconfigures(r *Request) bool {
	switch r.Kind {
	case Topic:
		t, ok := s.b.CatalogTopic(r.Name)
		t = t.Any()
		own := entry.RetentionTime(t.Attributes)
		n, retention := int32(r.Queues), time.Duration(r.RetentionHours)*time.Hour
		limit := s.limitOf(r)
		return ok && (n > 0 && (n != t.WriteQueues || n > t.ReadQueues) || retention > 0 && retention != own || limit > 0 && float64(limit) != limitconfig.RateOf(t.Attributes).MessagesPerSecond())
	case Group:
		g, ok := s.b.Group(r.Name)
		return ok && g.BroadcastEnable != r.Broadcast
	}
	return false
}

// remove deletes a topic, or a consumer group with its offsets, retries and dead letters.
func (s *Service) remove(ctx context.Context, kind Kind, name string) error {
	admin := s.b.Admin(onBehalfOf(""))
	if kind == Topic {
		return admin.DeleteTopic(ctx, name)
	}
	own := []string{message.RetryTopic(name), message.DLQTopic(name)}
	for _, topic := range admin.TopicsOf(name) {
		own = append(own, message.PopRetryTopicV2(name, topic))
		if retry := message.PopRetryTopic(name, topic); !s.exists(Group, strings.TrimPrefix(retry, message.RetryPrefix)) { // else it is that group's
			own = append(own, retry)
		}
	}
	for _, topic := range own {
		if s.exists(Topic, topic) {
			if err := admin.DeleteTopic(ctx, topic); err != nil {
				return err
			}
		}
	}
	return admin.DeleteGroup(ctx, name, true)
}
