package moveback

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/importer"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/internal/usecases/spooling"
	"github.com/metaqio/metaq/message"
)

func (p *Plan) block(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Blockers = append(p.Blockers, fmt.Sprintf(format, args...))
}

// list adds a name to those to which a note applies.
func (p *Plan) list(note, name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if names := p.lists[note]; len(names) == 0 || names[len(names)-1] != name {
		p.lists[note] = append(names, name)
	}
}

func (p *Plan) noteFeatures(queues, bindings int) {
	p.Notes = append(p.Notes,
		"users, access rules, limits, alarms and settings stay behind",
		"offsets change, so consumers that store their own, as broadcast consumers and Flink do, have to delete them")
	if queues > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("queues of AMQP and STOMP (%d) become plain topics and groups: RocketMQ serves neither protocol", queues))
	}
	if bindings > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("bindings (%d) stay behind: RocketMQ forwards no messages between topics", bindings))
	}
}

// checkUndecided blocks the copy while acknowledged messages are neither in a queue nor delayed.
func (p *Plan) checkUndecided(ctx context.Context) error {
	halves, err := apiclient.All[deferred.Transaction](ctx, p.API, "/transactions", 0)
	if err != nil {
		return err
	}
	xa, err := apiclient.All[branches.Branch](ctx, p.API, "/branches", 0)
	if err != nil {
		return err
	}
	kafka, err := apiclient.All[struct{}](ctx, p.API, "/kafka-transactions", 0)
	if err != nil {
		return err
	}
	var spools spooling.Report
	if err := p.API.Do(ctx, http.MethodGet, "/cluster/spools", nil, &spools); err != nil {
		return err
	}
	halves = slices.DeleteFunc(halves, func(t deferred.Transaction) bool { return slices.Contains(p.Without, t.Topic) })
	xa = slices.DeleteFunc(xa, func(b branches.Branch) bool { return b.State != "prepared" })
	if open := len(halves) + len(xa) + len(kafka); open > 0 {
		p.block("open transactions (%d) cannot be copied: let their producers decide them, or see `metaq txn list`", open)
	}
	if p.spools && len(spools.Unreported) > 0 || slices.ContainsFunc(spools.Partitions, func(s spooling.Partition) bool { return s.Waiting > 0 }) {
		p.block("messages may wait in the spool of a node: see `metaq cluster spools`")
	}
	return nil
}

// checkBindings blocks the copy while a binding has yet to forward messages, which RocketMQ would never do.
func (p *Plan) checkBindings(ctx context.Context) error {
	bindings, err := apiclient.All[routing.Binding](ctx, p.API, "/bindings", 0)
	if err != nil {
		return err
	}
	var due routing.Binding // the list leaves out the server's own binding
	if err := p.API.Do(ctx, http.MethodGet, "/bindings/"+graph.DueBinding.Name, nil, &due); err != nil && !isNotFound(err) {
		return err
	}
	for _, b := range append(bindings, due) {
		if b.Lag == 0 && b.State != routing.Starting && len(b.Missing) == 0 || slices.Contains(p.Without, string(b.To)) {
			continue
		}
		advice := "let it catch up, or delete it"
		if b.Name == graph.DueBinding.Name {
			advice = "let it catch up"
		}
		p.block("binding %s has messages to forward (%d): %s; see `metaq route show %[1]s`", b.Name, b.Lag, advice)
	}
	return nil
}

// checkResume makes sure that a queue can continue behind the copies of an earlier run.
func (p *Plan) checkResume(ctx context.Context, q *queue) error {
	if q.foreign > 0 {
		p.list("these topics already have other messages on RocketMQ, which their groups get too", q.from.Topic)
	}
	for _, r := range q.readers[:q.stopped] {
		if q.committed(r.group) > r.offset {
			p.list("these groups are further on RocketMQ than in MetaQ, and are not moved back", r.group)
		}
	}
	lacksOlder := false
	if q.start < q.first && !q.compacted {
		err := p.read(ctx, q, q.start, q.first, func(*message.Record) error { lacksOlder = true; return errEnough })
		if err != nil && !errors.Is(err, errEnough) {
			return err
		}
	}
	if lacksOlder || q.last >= q.end {
		p.block("%v needs the offsets from %d to %d, but RocketMQ has copies from %d to %d: delete the topic there", q, q.start, q.end-1, q.first, q.last)
	}
	return nil
}

var errEnough = errors.New("enough was read")

// unfitMessages are those of a topic that RocketMQ cannot take for one cause.
type unfitMessages struct {
	count   int
	example string
}

// count adds the copy of a message to the plan, or the error of its conversion if RocketMQ cannot take it.
func (p *Plan) count(topic, place string, isDelayed bool, r *message.Record, err error) error {
	cause, unfit := errors.AsType[unfitError](err)
	if err != nil && !unfit {
		return err
	}
	p.progress.done.Add(1)
	p.mu.Lock()
	defer p.mu.Unlock()
	if unfit {
		key := fmt.Sprintf("topic %s: %v", topic, cause)
		if p.unfit[key] == nil {
			p.unfit[key] = &unfitMessages{example: place}
		}
		p.unfit[key].count++
		return nil
	}
	if p.counts[topic] == nil {
		p.counts[topic] = new(TopicPlan)
	}
	c := p.counts[topic]
	c.Bytes += int64(len(r.Body) + len(r.Properties))
	if isDelayed {
		c.Delayed++
	} else {
		c.Messages++
	}
	return nil
}

func (p *Plan) surveyQueue(ctx context.Context, q *queue) error {
	return p.read(ctx, q, q.next(), q.end, func(original *message.Record) error {
		r, err := p.convert(ctx, q, original, q.originOf(int64(original.QueueOffset)))
		place := ""
		if err != nil {
			place = fmt.Sprintf("offset %d of queue %d on %s", original.QueueOffset, q.from.ID, q.from.Broker)
		}
		return p.count(q.from.Topic, place, false, r, err)
	})
}

func (p *Plan) surveyDelayed(ctx context.Context) error {
	timers, err := p.listDelayed(ctx)
	if err != nil {
		return err
	}
	p.progress.total.Add(int64(len(timers)))
	for i := range timers {
		p.timers[keyOf(&timers[i])] = true
	}
	return each(ctx, timers, func(ctx context.Context, t admin.Timer) error {
		q, r, err := p.convertDelayed(ctx, &t)
		if q == nil && err == nil {
			p.progress.done.Add(1)
			return nil
		}
		if q != nil && q.broker.precision == 0 {
			p.list("these brokers have only delay levels, so each delayed message gets the next level that is not too early", q.broker.Name)
		}
		place := fmt.Sprintf("position %d on %s, due at %s", t.Position, t.Broker, time.UnixMilli(t.Due).UTC().Format(time.RFC3339))
		return p.count(t.Topic, place, true, r, err)
	})
}

// checkGroups looks at the groups once the messages are counted.
func (p *Plan) checkGroups() {
	unplaced := maps.Clone(p.groups)
	for _, q := range p.queues {
		for _, r := range q.readers {
			delete(unplaced, r.group)
		}
		if name := p.missingGroup(q); len(name) > message.MaxGroup {
			p.block("the name of topic %s is too long for RocketMQ: let its group consume the retries, or name it in --without", q.from.Topic)
		} else if name != "" {
			p.list("RocketMQ takes the retries of pops only with these further groups, which you can delete afterwards", name)
		}
	}
	for name := range unplaced {
		if !p.Consumed {
			p.list("these groups have no offsets, so without --consumed they miss what all others have consumed", name)
		}
	}
}

func (p *Plan) listTopics() {
	for _, name := range slices.Sorted(maps.Keys(p.topics)) {
		var t TopicPlan
		if counted := p.counts[name]; counted != nil {
			t = *counted
		}
		t.Topic = name
		for _, queues := range p.topics[name] {
			t.Queues += len(queues)
		}
		p.Topics = append(p.Topics, t)
	}
}

// summarize completes the notes and blockers.
func (p *Plan) summarize() {
	p.Groups = len(p.groups)
	for _, note := range slices.Sorted(maps.Keys(p.lists)) {
		p.Notes = append(p.Notes, note+": "+importer.Some(slices.Compact(slices.Sorted(slices.Values(p.lists[note])))))
	}
	for key, u := range p.unfit {
		p.Blockers = append(p.Blockers, fmt.Sprintf("%s (messages: %d, such as at %s)", key, u.count, u.example))
	}
	slices.Sort(p.Blockers)
	p.Blockers = slices.Compact(p.Blockers)
	if len(p.unfit) > 0 {
		p.Blockers = append(p.Blockers, "instead, you can have the groups consume or skip those messages, recall delayed ones, or name the topic in --without")
	}
}
