package queues

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing"
)

// Query selects queues.
type Query struct {
	manage.Paging
	Host   string `query:"vhost" maxLength:"255" doc:"Only those of a virtual host."`
	Search string `query:"search" maxLength:"255" doc:"A part of the name, in any case."`
}

// Summary is a queue in a list.
type Summary struct {
	Host           string            `json:"vhost"`
	Name           string            `json:"name"`
	Topic          string            `json:"topic" doc:"The stored name of its topic and of its group."`
	Durable        bool              `json:"durable" doc:"As it was declared. All queues survive a restart."`
	Exclusive      bool              `json:"exclusive"`
	AutoDelete     bool              `json:"auto_delete"`
	Settings       map[string]string `json:"settings" doc:"Those in effect, under the names of RabbitMQ's arguments."`
	Ready          int64             `json:"ready" doc:"Messages that wait for a consumer."`
	Unacknowledged int64             `json:"unacknowledged" doc:"Messages that consumers have."`
	Consumers      int               `json:"consumers"`
	Missing        []string          `json:"missing,omitempty" doc:"Its shards that did not answer, and whose messages are not counted."`
}

// Description is all about a queue.
type Description struct {
	Summary
	Adopted         bool              `json:"adopted" doc:"The topic is older than the queue, and outlives it."`
	Creator         string            `json:"creator,omitempty"`
	Shards          []string          `json:"shards"`
	Clients         []ListedConsumer  `json:"clients" doc:"The first 1,000 consumers."`
	Bindings        []routing.Binding `json:"bindings" doc:"That lead to it, without their lag; 1,000 at most."`
	BindingsOmitted int               `json:"bindings_omitted,omitempty"`
}

// ListedConsumer is a consumer in a [Description].
type ListedConsumer struct {
	Tag       string    `json:"tag"`
	Protocol  string    `json:"protocol"`
	Address   string    `json:"address"`
	User      string    `json:"user,omitempty"`
	Prefetch  int       `json:"prefetch" doc:"When it began; 0: no limit."`
	Priority  int32     `json:"priority"`
	Exclusive bool      `json:"exclusive"`
	Active    bool      `json:"active" doc:"False while it stands by for a single active consumer."`
	Since     time.Time `json:"since"`
}

// OfTopic returns the queue of a topic or a group, or nil. It checks no right.
func (s *Service) OfTopic(topic string) *Queue { return s.queue(topic) }

// Delay returns the time after which the queue of a group passes its messages to a dead-letter exchange, or 0. Such a queue needs no consumer.
func (s *Service) Delay(group string) time.Duration {
	q := s.queue(group)
	if q == nil || q.Settings.MessageTTL == nil || q.Settings.DeadLetters == nil {
		return 0
	}
	return time.Duration(min(*q.Settings.MessageTTL, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// find admits an action on a queue's group and topic, and returns the queue. An empty host is the default one.
func (s *Service) find(c *broker.Caller, action admission.Action, host, name string) (*Queue, error) {
	host = cmp.Or(host, DefaultHost)
	topic := TopicOf(host, name)
	if err := s.opts.Manage.Admit(c, action, admission.Consumption(topic, topic)); err != nil {
		return nil, err
	}
	return s.existing(host, name)
}

func (s *Service) existing(host, name string) (*Queue, error) {
	if q := s.queue(TopicOf(host, name)); q != nil {
		return q, nil
	}
	missing := *refusal.Of(noQueue(host, name))
	missing.Next = "`metaq queue list` lists the queues that clients have declared, and `metaq topic list` all topics"
	return nil, &missing
}

// List lists queues by the names of their topics. It counts the messages and consumers only of the page.
func (s *Service) List(ctx context.Context, c *broker.Caller, query Query) (page manage.Page[Summary], err error) {
	for _, all := range []admission.Resource{admission.Topic.Any(), admission.Group.Any()} {
		if err := s.opts.Manage.Admit(c, admission.View, all); err != nil {
			return page, err
		}
	}
	var matching []*Queue
	part := strings.ToLower(query.Search)
	for row := range table.Ascend(s.control.Records, "") {
		if query.Host != "" && row.Value.Host != query.Host || !strings.Contains(strings.ToLower(row.Value.Name), part) {
			continue
		}
		if q := s.queue(row.Key); q != nil {
			matching = append(matching, q)
		}
	}
	chosen := manage.PageOf(matching, query.Paging, func(q *Queue) string { return q.Topic })
	page.Next, page.Total = chosen.Next, chosen.Total
	page.Items, _, err = s.summarize(ctx, c, chosen.Items)
	for i := range page.Items {
		page.Missing = append(page.Missing, page.Items[i].Missing...)
	}
	page.Missing = manage.Distinct(page.Missing)
	return page, err
}

// Describe shows a queue.
func (s *Service) Describe(ctx context.Context, c *broker.Caller, host, name string) (d Description, _ error) {
	q, err := s.find(c, admission.View, host, name)
	if err != nil {
		return d, err
	}
	summaries, consumers, err := s.summarize(ctx, c, []*Queue{q})
	if err != nil {
		return d, err
	}
	d = Description{Summary: summaries[0], Adopted: q.Adopted, Creator: q.Creator.User, Shards: s.shardsOf(q), Clients: []ListedConsumer{}}
	for _, one := range consumers[q.Topic][:min(d.Consumers, manage.MaxLimit)] {
		d.Clients = append(d.Clients, ListedConsumer{
			Tag: one.Tag, Protocol: one.Protocol, Address: one.Address, User: one.User, Prefetch: one.Prefetch, Priority: one.Priority,
			Exclusive: one.Sole, Active: one.Active, Since: manage.TimeFromMillis(one.Since),
		})
	}
	bindings := s.opts.Routing.BindingsTo(q.Topic, manage.Paging{Limit: manage.MaxLimit}) // whoever may see the queue may see what fills it
	slices.SortStableFunc(bindings.Items, func(a, b routing.Binding) int { return cmp.Compare(a.From, b.From) })
	d.Bindings, d.BindingsOmitted = bindings.Items, bindings.Total-len(bindings.Items)
	return d, nil
}

// summarize counts the messages and consumers of queues, and returns the consumers by topic.
func (s *Service) summarize(ctx context.Context, c *broker.Caller, list []*Queue) ([]Summary, map[string][]Consumer, error) {
	topics := make([]string, len(list))
	for i, q := range list {
		topics[i] = q.Topic
	}
	consumers, err := s.ConsumersOf(ctx, topics)
	if err != nil {
		return nil, nil, err
	}
	depths, missing, err := s.depths(ctx, c, list)
	summaries := make([]Summary, len(list))
	for i, q := range list {
		summaries[i] = Summary{
			Host: q.Host, Name: q.Name, Topic: q.Topic, Durable: q.Durable, Exclusive: q.Exclusive, AutoDelete: q.AutoDelete, Settings: q.Settings.shown(),
			Ready: depths[q.Topic].Ready, Unacknowledged: depths[q.Topic].Leased, Consumers: len(consumers[q.Topic]), Missing: missing[q.Topic],
		}
	}
	return summaries, consumers, err
}

var depthsOp = manage.DefineRead("queue-depths", func(_ context.Context, s manage.Shard, topics []string) ([]popping.Depth, error) {
	depths := make([]popping.Depth, len(topics))
	for i, topic := range topics {
		var err error
		if depths[i], err = s.Depth(broker.ServerCaller(), topic, topic); err != nil && !manage.IsAbsent(err) { // it is new, or just deleted
			return nil, err
		}
	}
	return depths, nil
})

// depths asks each shard once for all its queues. It returns, by topic, the sums and the shards that have not answered.
func (s *Service) depths(ctx context.Context, c *broker.Caller, list []*Queue) (sums map[string]popping.Depth, missing map[string][]string, _ error) {
	topics := map[string][]string{}
	for _, q := range list {
		for _, shard := range s.shardsOf(q) {
			topics[shard] = append(topics[shard], q.Topic)
		}
	}
	shards := slices.Sorted(maps.Keys(topics))
	answers, errs := leader.Each(shards, func(shard string) ([]popping.Depth, error) {
		return depthsOp.On(ctx, s.opts.Manage, c, shard, topics[shard])
	})
	sums, missing = map[string]popping.Depth{}, map[string][]string{}
	for i, shard := range shards {
		if errs[i] != nil && !refusal.Is(errs[i], refusal.Unavailable, refusal.NotLeading) {
			return nil, nil, errs[i]
		}
		for k, topic := range topics[shard] {
			if errs[i] != nil {
				missing[topic] = append(missing[topic], shard)
			} else {
				sums[topic] = popping.Depth{Ready: sums[topic].Ready + answers[i][k].Ready, Leased: sums[topic].Leased + answers[i][k].Leased}
			}
		}
	}
	return sums, missing, nil
}
