package moveback

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/largebody"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/message"
)

// Mover has the clients of both sides.
type Mover struct {
	Source *admin.Client
	API    apiclient.Doer // of the source
	Shards []string       // all of the source
	Target *source.Cluster
	// Without are topics that stay behind.
	Without []string
	// Consumed also copies the messages that all groups have consumed.
	Consumed bool
	// Progress is called about once a second, from another goroutine, with the counts of messages of the current step.
	Progress func(step string, done, total int64)
}

// Plan is what a copy will do.
type Plan struct {
	*Mover `json:"-"`

	Topics   []TopicPlan `json:"topics"`
	Groups   int         `json:"groups"`
	Blockers []string    `json:"blockers"`
	Notes    []string    `json:"notes"`

	brokers []*broker
	topics  map[string]topic
	groups  map[string]*group
	queues  []*queue
	spools  bool // nodes without a leader accept sends to one of the topics

	delayed  sync.Map // the origins of the delayed messages that RocketMQ has
	progress struct{ done, total atomic.Int64 }

	mu     sync.Mutex          // guards Blockers, Notes and the following
	lists  map[string][]string // the names to which each note applies
	counts map[string]*TopicPlan
	unfit  map[string]*unfitMessages // by topic and cause
	timers map[timerKey]bool         // that were waiting when the plan was made
}

// TopicPlan counts the messages of a topic that are not copied yet.
type TopicPlan struct {
	Topic    string `json:"topic"`
	Queues   int    `json:"queues"`
	Messages int64  `json:"messages"`
	Delayed  int64  `json:"delayed"`
	Bytes    int64  `json:"bytes"` // of the bodies and properties of both
}

// parallel is how many queues, or delayed messages, are copied at a time.
const parallel = 32

func each[T any](ctx context.Context, items []T, f func(context.Context, T) error) error {
	g, inner := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for i := 0; i < len(items) && inner.Err() == nil; i++ {
		g.Go(func() error { return f(inner, items[i]) })
	}
	return errors.Join(g.Wait(), context.Cause(ctx))
}

// Plan reads all that would be copied, and all that an earlier run has copied. It changes nothing.
func (m *Mover) Plan(ctx context.Context) (*Plan, error) {
	p := &Plan{
		Mover: m, Topics: []TopicPlan{}, Blockers: []string{}, Notes: []string{}, topics: map[string]topic{}, groups: map[string]*group{},
		lists: map[string][]string{}, counts: map[string]*TopicPlan{}, unfit: map[string]*unfitMessages{}, timers: map[timerKey]bool{},
	}
	shards, err := m.Source.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range m.Shards {
		if !slices.ContainsFunc(shards, func(b admin.Broker) bool { return b.Name == name }) {
			return nil, fmt.Errorf("shard %s does not serve: see `metaq cluster status`", name)
		}
	}
	if err := p.readBrokers(ctx, shards); err != nil {
		return nil, err
	}
	unconsumed, err := p.readProgress(ctx)
	if err == nil {
		err = p.readDefinitions(ctx, shards)
	}
	readable := len(p.Blockers) == 0
	if err == nil {
		err = errors.Join(p.checkUndecided(ctx), p.checkBindings(ctx))
	}
	if err == nil && readable {
		err = p.survey(ctx, unconsumed)
		p.checkGroups()
		p.listTopics()
	}
	p.summarize()
	return p, err
}

// Err returns an error that lists the blockers, or nil if there are none.
func (p *Plan) Err() error {
	if len(p.Blockers) == 0 {
		return nil
	}
	return errors.New("nothing was copied:\n  " + strings.Join(p.Blockers, "\n  "))
}

// readProgress returns each group's first unconsumed offset in each queue. Subgroups and broadcast members count for their group.
func (p *Plan) readProgress(ctx context.Context) (map[admin.Queue]map[string]int64, error) {
	subscriptions, err := p.Source.GroupTopics(ctx)
	if err != nil {
		return nil, err
	}
	all := map[admin.Queue]map[string]int64{}
	return all, each(ctx, subscriptions, func(ctx context.Context, s admin.GroupTopic) error {
		group, member, _ := strings.Cut(s.Group, "@")
		if message.IsLight(s.Topic) {
			p.list("these groups lose their progress in light queues and lite topics, and without --consumed their backlog too", group)
			return nil
		}
		if definitions.IsSystemGroup(group) || slices.Contains(p.Without, s.Topic) {
			return nil
		}
		path := "/groups/" + url.PathEscape(group) + "/offsets/" + url.PathEscape(s.Topic) + "?member=" + url.QueryEscape(member)
		queues, err := apiclient.All[manage.Progress](ctx, p.API, path, 0)
		if isNotFound(err) { // offsets can outlive their group
			return nil
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, q := range queues {
			at, first := admin.Queue{Topic: q.Topic, Broker: q.Shard, ID: q.Queue}, q.Oldest
			if first == none {
				first = q.Max
			}
			if all[at] == nil {
				all[at] = map[string]int64{}
			}
			if other, known := all[at][group]; !known || first < other {
				all[at][group] = first
			}
		}
		return err
	})
}

func isNotFound(err error) bool {
	refused, ok := errors.AsType[*problem.Problem](err)
	return ok && refused.Status == http.StatusNotFound
}

// isCopied reports whether a topic goes to RocketMQ. The pieces of large bodies go with their messages.
func (p *Plan) isCopied(t *admin.Topic) bool {
	return !t.System && !definitions.IsSystemTopic(t.Name) && t.Name != largebody.Topic && len(t.Brokers) > 0 && !slices.Contains(p.Without, t.Name)
}

func (p *Plan) readDefinitions(ctx context.Context, shards []admin.Broker) error {
	topics, err := p.Source.Topics(ctx)
	if err != nil {
		return err
	}
	for _, name := range p.Without {
		if !slices.ContainsFunc(topics, func(t admin.Topic) bool { return t.Name == name }) {
			return fmt.Errorf("--without: there is no topic %s", name)
		}
		p.list("these topics stay behind", name)
	}
	brokerOf := assignBrokers(slices.Sorted(slices.Values(p.Shards)), p.brokers)
	for _, shard := range shards {
		if b := brokerOf[shard.Name]; b.Name != shard.Name {
			p.list("the queues of these shards go to "+b.Name, shard.Name)
		}
	}
	type place struct {
		broker *broker
		name   string
	}
	parts := map[place][]part{}
	for _, t := range slices.DeleteFunc(topics, func(t admin.Topic) bool { return !p.isCopied(&t) }) {
		p.topics[t.Name] = topic{}
		for _, c := range t.Brokers {
			at := place{brokerOf[c.Broker], nameOnRocketMQ(t.Name)}
			parts[at] = append(parts[at], part{&t, c})
		}
	}
	for at, list := range parts {
		p.place(at.broker, at.name, list)
	}
	var set struct {
		Groups           []definitions.Group
		Queues, Bindings []struct{}
	}
	if err := p.API.Do(ctx, http.MethodGet, "/definitions", nil, &set); err != nil {
		return err
	}
	for _, g := range set.Groups {
		p.addGroup(new(g.Entry()), g.Pop)
	}
	p.noteFeatures(len(set.Queues), len(set.Bindings))
	return nil
}

// survey reads both sides, and counts and checks the messages that RocketMQ lacks.
func (p *Plan) survey(ctx context.Context, unconsumed map[admin.Queue]map[string]int64) error {
	err := each(ctx, p.queues, func(ctx context.Context, q *queue) error {
		low, end, err := p.Source.Bounds(ctx, q.from)
		readers := unconsumed[q.from]
		maps.DeleteFunc(readers, func(name string, _ int64) bool { return p.groups[name] == nil })
		q.setBounds(low, end, readers)
		if p.Consumed || q.compacted {
			q.start = low
		}
		return err
	})
	if err == nil {
		err = p.step("reading RocketMQ", 0, func() error { return each(ctx, p.brokers, p.readCopies) })
	}
	if err == nil {
		err = each(ctx, p.queues, p.checkResume)
	}
	if err != nil {
		return err
	}
	var total int64
	for _, q := range p.queues {
		total += max(q.end-q.next(), 0)
	}
	return p.step("checking messages", total, func() error {
		if err := each(ctx, p.queues, p.surveyQueue); err != nil {
			return err
		}
		return p.surveyDelayed(ctx)
	})
}
