package limiting

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Service has the use cases of rate limits, breakers and degradation. It runs on the leader of the control shard. All fields are required.
type Service struct {
	Catalog *broker.Broker // this node's broker of the control shard
	Manage  *manage.Service
	Access  *access.Service
	Samples *sample.Feed
}

// The kinds of resources that can have limits.
const (
	Topic = "topic"
	Group = "group"
	User  = "user"
)

// Kinds lists the kinds of resources that can have limits.
var Kinds = []string{Topic, Group, User}

var resources = map[string]admission.Kind{Topic: admission.Topic, Group: admission.Group, User: admission.User}

// Attributes lists the limits that each kind can have.
var Attributes = map[string][]string{
	Topic: {limitconfig.Messages, limitconfig.Bytes, limitconfig.Size, limitconfig.Importance},
	Group: {limitconfig.Messages, limitconfig.Bytes, diskbudget.Attribute},
	User:  {limitconfig.Messages, limitconfig.Bytes},
}

// Limits are the rate limits of a topic, group or user. A missing value means no limit.
type Limits struct {
	Kind  string `json:"kind" enum:"topic,group,user"`
	Name  string `json:"name"`
	Shard string `json:"shard,omitempty" doc:"Only for a topic whose limits differ between its shards."`
	Values
	Warning string `json:"warning,omitempty" doc:"Why the limits do not act on the present consumers of a group."`
}

// Values are the numeric values of limits.
type Values struct {
	limitconfig.Rate
	Size       int64  `json:"size,omitempty" doc:"Of a topic: the largest body, in bytes."`
	Importance string `json:"importance,omitempty" enum:"low,normal,high" doc:"Of a topic: decides at which step of degradation it is paced."`
	DiskBytes  int64  `json:"disk_bytes,omitempty" doc:"Of a group: bytes a second that it may read from the disk of each node."`
}

func (l Limits) key() string { return l.Kind + " " + l.Name + " " + l.Shard }

func topicValues(attributes map[string]string) Values {
	return Values{Rate: limitconfig.RateOf(attributes), Size: limitconfig.SizeOf(attributes), Importance: attributes[limitconfig.Importance]}
}

func groupValues(attributes map[string]string) Values {
	v := Values{Rate: limitconfig.RateOf(attributes)}
	if text, ok := attributes[diskbudget.Attribute]; ok {
		rate, _ := diskbudget.ParseLimit(text) // a wrong value, which an older release may have stored, is no limit
		v.DiskBytes = int64(math.Ceil(rate))
	}
	return v
}

// Query selects limits, or throttled topics, groups and users. An empty field matches all.
type Query struct {
	manage.Paging
	Kind string `query:"kind" enum:"topic,group,user"`
	Name string `query:"name" maxLength:"255"`
}

func (q *Query) matches(kind, name string) bool {
	return cmp.Or(q.Kind, kind) == kind && (q.Name == "" || names.Stored(kind, q.Name) == name || kind == User && strings.EqualFold(q.Name, name))
}

// List lists the topics, groups and users that have a limit or an importance, by kind and name.
func (s *Service) List(c *broker.Caller, q Query) (manage.Page[Limits], error) {
	if err := s.Manage.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return manage.Page[Limits]{}, err
	}
	var list []Limits
	admin := s.Catalog.Admin(c)
	for _, name := range admin.TopicNames() {
		if q.matches(Topic, name) {
			list = s.appendTopic(list, name)
		}
	}
	for _, name := range admin.GroupNames() {
		if !q.matches(Group, name) {
			continue
		}
		if g, _ := s.Catalog.Group(name); groupValues(g.Attributes) != (Values{}) {
			l := Limits{Kind: Group, Name: name, Values: groupValues(g.Attributes)}
			if sampled := s.Samples.Latest().Group(name); sampled != nil && sampled.Kafka {
				l.Warning = manage.KafkaCaveats.Limits
			}
			list = append(list, l)
		}
	}
	for name, rate := range s.Access.Limits() {
		if q.matches(User, name) {
			list = append(list, Limits{Kind: User, Name: name, Values: Values{Rate: rate}})
		}
	}
	slices.SortFunc(list, func(a, b Limits) int { return strings.Compare(a.key(), b.key()) })
	return manage.PageOf(list, q.Paging, Limits.key), nil
}

// appendTopic appends the limits of a topic, if it has any: once, or for each shard if they differ.
func (s *Service) appendTopic(list []Limits, name string) []Limits {
	t, _ := s.Catalog.CatalogTopic(name)
	first, differ := topicValues(t.Any().Attributes), false
	for _, config := range t.Shards {
		differ = differ || topicValues(config.Attributes) != first
	}
	if differ {
		for shard, config := range t.Shards {
			list = append(list, Limits{Kind: Topic, Name: name, Shard: shard, Values: topicValues(config.Attributes)})
		}
	} else if first != (Values{}) {
		list = append(list, Limits{Kind: Topic, Name: name, Values: first})
	}
	return list
}

// Change has new values by attribute, such as limits.Messages, as people write them. An empty value removes a limit.
type Change map[string]string

// Checked returns the change with canonical values, or says what is wrong with it.
func (ch Change) Checked(kind string) (Change, error) {
	possible, checked := Attributes[kind], Change{}
	if possible == nil {
		return nil, invalid("kind is %.40q; topic, group and user are possible", kind)
	}
	for _, attribute := range slices.Sorted(maps.Keys(ch)) {
		if !slices.Contains(possible, attribute) {
			return nil, invalid("a %s has no %s; it has %s", kind, attribute, strings.Join(possible, ", "))
		}
		value, err := storedValue(attribute, ch[attribute])
		if err != nil {
			return nil, invalid("%v", err)
		}
		checked[attribute] = value
	}
	return checked, nil
}

func storedValue(attribute, text string) (string, error) {
	switch {
	case text == "":
		return "", nil
	case attribute == diskbudget.Attribute:
		_, err := diskbudget.ParseLimit(text)
		return text, err
	case attribute != limitconfig.Importance:
		return limitconfig.Canonical(attribute, text)
	case text != limitconfig.Low && text != limitconfig.Normal && text != limitconfig.High:
		return "", invalid("importance is %.40q; low, normal and high are possible", text)
	}
	return text, nil
}

// Set changes limits of a topic on all its shards, of a group or of a user. Limits that the change does not name stay.
func (s *Service) Set(ctx context.Context, c *broker.Caller, kind, name string, change Change) (Limits, error) {
	name = names.Stored(kind, name)
	change, err := change.Checked(kind)
	if on, ok := resources[kind]; ok {
		err = cmp.Or(s.Manage.Admit(c, admission.Change, on.Named(name)), err)
	}
	l := Limits{Kind: kind, Name: name}
	switch {
	case err != nil:
	case kind == Topic:
		var t manage.TopicConfig
		t, err = s.Manage.UpdateTopic(ctx, c, name, manage.TopicChange{Attributes: change})
		l.Values = topicValues(t.Attributes)
	case kind == Group:
		var g manage.GroupConfig
		g, err = s.Manage.UpdateGroup(ctx, c, name, manage.GroupChange{Attributes: change})
		l.Values = groupValues(g.Attributes)
		if slices.Contains(g.Warnings, manage.KafkaCaveats.Limits) {
			l.Warning = manage.KafkaCaveats.Limits
		}
	default:
		var u access.User
		u, err = s.Access.SetLimit(ctx, c, name, change.apply)
		l.Name, l.Rate = u.Name, u.Limit
	}
	return l, err
}

func (ch Change) apply(rate *limitconfig.Rate) {
	next := limitconfig.RateOf(ch)
	if _, ok := ch[limitconfig.Messages]; ok {
		rate.Messages, rate.MessagesPerHour = next.Messages, next.MessagesPerHour
	}
	if _, ok := ch[limitconfig.Bytes]; ok {
		rate.Bytes = next.Bytes
	}
}

// Remove removes all limits of a topic, group or user, and a topic's importance.
func (s *Service) Remove(ctx context.Context, c *broker.Caller, kind, name string) error {
	change := Change{}
	for _, attribute := range Attributes[kind] {
		change[attribute] = ""
	}
	_, err := s.Set(ctx, c, kind, name, change)
	return err
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}
