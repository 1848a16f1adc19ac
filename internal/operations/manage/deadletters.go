package manage

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/message"
)

// DeadLetterCount is how many dead letters a group has.
type DeadLetterCount struct {
	Group  string    `json:"group"`
	Count  int64     `json:"count"`
	Newest time.Time `json:"newest,omitzero"`
}

var deadGroupsOp = Define("dead-letter-groups", func(_ context.Context, s Shard, _ struct{}) (groups []string, _ error) {
	for _, topic := range s.admin().TopicNames() {
		if group, ok := strings.CutPrefix(topic, message.DLQPrefix); ok && stored(s.admin().Bounds(topic)) > 0 {
			groups = append(groups, group)
		}
	}
	return groups, nil
})

// deadCounts is the dead letters of some groups in a shard, whose log ended at End.
type deadCounts struct {
	Shard         string
	End           int64
	Count, Newest []int64
}

var deadCountsOp = Define("dead-letter-counts", func(_ context.Context, s Shard, groups []string) (deadCounts, error) {
	d := deadCounts{Shard: s.Name, End: int64(s.Broker.Shard().Applied())}
	for _, group := range groups {
		queues, newest := s.admin().Bounds(message.DLQTopic(group)), int64(0)
		for _, q := range queues {
			newest = max(newest, s.admin().StoredAt(message.DLQTopic(group), q.Queue, q.Max-1))
		}
		d.Count, d.Newest = append(d.Count, stored(queues)), append(d.Newest, newest)
	}
	return d, nil
})

// DeadLetterGroups lists the groups that have dead letters, by name.
func (m *Service) DeadLetterGroups(ctx context.Context, c *broker.Caller, q NameQuery) (page Page[DeadLetterCount], _ error) {
	if err := m.Admit(c, admission.View, admission.Group.Any()); err != nil {
		return page, err
	}
	groups, _, err := deadGroupsOp.All(ctx, m, c, struct{}{})
	if err != nil {
		return page, err
	}
	q.System = true
	names := q.page(distinct(slices.Concat(groups...)), nil)
	page = convert(names, func(name string) DeadLetterCount { return DeadLetterCount{Group: name} })
	var parts []deadCounts
	parts, page.Missing, err = deadCountsOp.All(ctx, m, c, names.Items)
	for _, p := range parts {
		for i := range page.Items {
			d := &page.Items[i]
			d.Count, d.Newest = d.Count+p.Count[i], moment(max(d.Newest.UnixMilli(), p.Newest[i]))
		}
	}
	return page, err
}

// Reasons says why the newest dead letters of a group have died.
type Reasons struct {
	Reasons  []ReasonCount `json:"reasons" doc:"The most frequent first."`
	Examined int64         `json:"examined" doc:"Up to 4,096 in each shard."`
	Total    int64         `json:"total"`
	Missing  []string      `json:"missing,omitempty" doc:"Shards that did not answer."`
}

// ReasonCount is how many messages of a topic have died for a reason.
type ReasonCount struct {
	Reason string `json:"reason"`
	Topic  string `json:"topic"`
	Count  int64  `json:"count"`
}

func (r *Reasons) add(n ReasonCount) {
	r.Examined += n.Count
	if i := slices.IndexFunc(r.Reasons, func(o ReasonCount) bool { return o.Reason == n.Reason && o.Topic == n.Topic }); i >= 0 {
		r.Reasons[i].Count += n.Count
		return
	}
	r.Reasons = append(r.Reasons, n)
}

var reasonsOp = Define("dead-letter-reasons", func(ctx context.Context, s Shard, topic string) (Reasons, error) {
	found := Reasons{Total: stored(s.admin().Bounds(topic))}
	_, err := s.admin().Scan(ctx, &admin.Scan{Topic: topic, Backward: true, UntilOffset: math.MaxInt64, Max: maxExamined}, func(r *message.Record) bool {
		found.add(ReasonCount{property(r, message.PropertyDLQReason), property(r, message.PropertyRetryTopic), 1})
		return len(found.Reasons) < MaxLimit
	})
	return found, err
})

// DeadLetterReasons counts a group's dead letters by reason and topic.
func (m *Service) DeadLetterReasons(ctx context.Context, c *broker.Caller, group string) (Reasons, error) {
	if err := m.Admit(c, admission.View, admission.Group.Named(group)); err != nil {
		return Reasons{}, err
	}
	parts, missing, err := reasonsOp.All(ctx, m, c, message.DLQTopic(group))
	all := Reasons{Reasons: []ReasonCount{}, Missing: missing}
	for _, p := range parts {
		all.Total += p.Total
		for _, n := range p.Reasons {
			all.add(n)
		}
	}
	slices.SortStableFunc(all.Reasons, func(a, b ReasonCount) int { return cmp.Compare(b.Count, a.Count) })
	return all, m.unlessNoneDied(group, err)
}

// unlessNoneDied drops the error that a group has no topic of dead letters.
func (m *Service) unlessNoneDied(group string, err error) error {
	if !is(err, refusal.TopicNotFound) {
		return err
	}
	if _, ok := m.catalog.Group(group); !ok {
		return noGroup(group)
	}
	return nil
}

// DeadLetter is a message that a group has given up.
type DeadLetter struct {
	Message
	Reason      string `json:"reason"`
	OriginTopic string `json:"origin_topic"`
	Client      string `json:"client,omitempty" doc:"Who had it last."`
}

func deadLetter(m Message) DeadLetter {
	return DeadLetter{m, m.Properties[message.PropertyDLQReason], m.Properties[message.PropertyRetryTopic], m.Properties[message.PropertyDLQClient]}
}

// DeadLetterFilter chooses dead letters.
type DeadLetterFilter struct {
	Reason string `json:"reason,omitempty" query:"reason" maxLength:"255"`
	Topic  string `json:"topic,omitempty" query:"topic" maxLength:"255" doc:"From which they came."`
	ID     string `json:"id,omitempty" query:"id" maxLength:"255"`
	Key    string `json:"key,omitempty" query:"key" maxLength:"1000"`
	Tag    string `json:"tag,omitempty" query:"tag" maxLength:"1000"`
	From   string `json:"from,omitempty" query:"from" maxLength:"64" example:"2h" doc:"When they died: an RFC 3339 time, or an age."`
	Until  string `json:"until,omitempty" query:"until" maxLength:"64" example:"latest"`
}

// DeadLetterQuery asks for dead letters.
type DeadLetterQuery struct {
	Paging
	DeadLetterFilter
	BodyLimit int `query:"body_limit" minimum:"0" doc:"Cut bodies at so many bytes."`
}

func (m *Service) deadScan(c *broker.Caller, group string, q DeadLetterQuery) (*scan, error) {
	s, err := m.newScan(c, message.DLQTopic(group), MessageQuery{
		Paging: q.Paging, ID: q.ID, Key: q.Key, Tag: q.Tag, From: cmp.Or(q.From, earliest), Until: q.Until, BodyLimit: q.BodyLimit,
	})
	s.Equal = map[string]string{message.PropertyDLQReason: q.Reason, message.PropertyRetryTopic: q.Topic}
	return s, err
}

// DeadLetters lists a group's dead letters, the oldest first.
func (m *Service) DeadLetters(ctx context.Context, c *broker.Caller, group string, q DeadLetterQuery) (Page[DeadLetter], error) {
	s, err := m.deadScan(c, group, q)
	if err != nil {
		return Page[DeadLetter]{}, err
	}
	page, err := m.nextPage(ctx, c, s)
	return convert(page, deadLetter), m.unlessNoneDied(group, err)
}

// allDead prepares a walk through the dead letters that a group has now, and counts them. Those that die again meanwhile are not among them.
func (m *Service) allDead(ctx context.Context, c *broker.Caller, group string, f DeadLetterFilter, bodyLimit int) (s *scan, total int64, err error) {
	if s, err = m.deadScan(c, group, DeadLetterQuery{DeadLetterFilter: f, BodyLimit: bodyLimit}); err != nil {
		return nil, 0, err
	}
	if _, err := s.at(Shard{Broker: m.catalog}); err != nil { // its filter is wrong
		return nil, 0, err
	}
	parts, missing, err := deadCountsOp.All(ctx, m, c, []string{group})
	s.Before = cursor{}
	for _, p := range parts {
		if p.Count[0] > 0 {
			s.Before[p.Shard], total = mark{p.End}, total+p.Count[0]
		}
	}
	if _, ok := m.catalog.Group(group); !ok && total == 0 {
		err = cmp.Or(err, noGroup(group))
	}
	return s, total, whole(missing, err)
}

// walk calls each with all that such a scan finds, shard by shard.
func (m *Service) walk(ctx context.Context, c *broker.Caller, s *scan, each func(part[Message]) error) error {
	for _, name := range slices.Sorted(maps.Keys(s.Before)) {
		for more := true; more; {
			p, err := scanOp.On(ctx, m, c, name, s)
			if err == nil {
				err = each(p)
			}
			if err != nil {
				return err
			}
			s.At[name], more = p.Next, p.More
		}
	}
	return nil
}
