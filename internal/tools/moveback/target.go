package moveback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// broker is a broker of RocketMQ, with what it had when the plan was made.
type broker struct {
	*source.Broker
	catalog source.Catalog
	offsets map[source.Subscription]map[int32]int64

	version4, mixed     bool // mixed: it accepts the topic type MIXED
	maxBody             int
	levels              []time.Duration
	precision, maxDelay time.Duration // of the timer wheel; 0 without one

	topics []protocol.TopicConfig // that it gets
	queues map[source.Queue]*queue
}

// indexPause is the time between two looks at a broker whose queues lack the newest messages of its log.
const indexPause = 100 * time.Millisecond

// readBrokers finds RocketMQ's brokers, and makes sure that none of them is a shard of MetaQ.
func (p *Plan) readBrokers(ctx context.Context, shards []admin.Broker) error {
	found, err := p.Target.Brokers(ctx)
	if err != nil {
		return fmt.Errorf("--to must be a name server of RocketMQ: %w", err)
	}
	if len(found) == 0 {
		return fmt.Errorf("no broker is registered with %s", strings.Join(p.Target.Nameservers, ", "))
	}
	for _, b := range found {
		switch {
		case b.Address == "":
			return fmt.Errorf("RocketMQ's broker %s has no master", b.Name)
		case slices.ContainsFunc(shards, func(s admin.Broker) bool { return s.Addr == b.Address }):
			return fmt.Errorf("--to knows MetaQ's shard %s at %s: RocketMQ needs name servers of its own", b.Name, b.Address)
		}
		p.brokers = append(p.brokers, &broker{Broker: b, queues: map[source.Queue]*queue{}})
	}
	return each(ctx, p.brokers, func(ctx context.Context, b *broker) error { return b.read(ctx) })
}

func (b *broker) read(ctx context.Context) error {
	settings, err := b.Settings(ctx)
	if err != nil {
		return err
	}
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(settings[name], 10, 64) // 0 for a setting that this version lacks
		return n
	}
	if number("startAcceptSendRequestTimeStamp") > time.Now().UnixMilli() {
		return fmt.Errorf("%s at %s refuses all sends, as after an import: start a new broker with an empty store", b.Name, b.Address)
	}
	b.maxBody, b.mixed = int(number("maxMessageSize")), settings["enableMixedMessageType"] == "true"
	if settings["timerWheelEnable"] == "true" {
		b.precision = cmp.Or(time.Duration(number("timerPrecisionMs"))*time.Millisecond, time.Second)
		b.maxDelay = time.Duration(number("timerMaxDelaySec")) * time.Second
	}
	if b.levels, err = source.DelayLevels(settings); err != nil {
		return err
	}
	runtime, err := b.Runtime(ctx)
	for err == nil && !runtime.Indexed && period.Sleep(ctx, indexPause) { // else the last copies of a killed run would be missed
		runtime, err = b.Runtime(ctx)
	}
	b.version4 = runtime.IsVersion4()
	if err == nil {
		b.catalog, err = b.Catalog(ctx)
	}
	if err == nil {
		b.offsets, err = b.Offsets(ctx)
	}
	return err
}

// readCopies reads all that a broker has in the queues of the plan, and its delayed messages.
func (p *Plan) readCopies(ctx context.Context, b *broker) error {
	names := []string{message.TopicSchedule, message.TopicTimer}
	var drained []*source.Range
	for _, t := range b.topics {
		if _, exists := b.catalog.Topics.TopicConfigTable[t.TopicName]; !exists {
			continue
		}
		names = append(names, t.TopicName)
		if b.version4 {
			more, err := b.DrainedBounds(ctx, &t)
			if err != nil {
				return err
			}
			drained = append(drained, more...)
		}
	}
	now := time.Now()
	ranges, err := b.Bounds(ctx, names...)
	if err != nil {
		return err
	}
	ranges = append(ranges, drained...)
	for _, r := range ranges {
		if q := b.queues[r.Queue]; q != nil {
			q.lowest, q.highest, q.prefixEnd, r.Sparse = r.Next, r.End, r.Next, q.compacted
		}
		p.progress.total.Add(r.End - r.Next)
	}
	return b.Read(ctx, ranges, source.Visitor{Message: func(r *message.Record, _ []byte) error {
		origin := source.Property(r, PropertyOrigin)
		q := b.queues[source.Queue{Topic: string(r.Topic), ID: r.QueueID}]
		if q != nil {
			q.observe(int64(r.QueueOffset), origin)
		}
		if strings.HasPrefix(origin, delayedOrigin) && (q != nil || b.isPending(r, now)) {
			p.delayed.Store(origin, nil)
		}
		p.progress.done.Add(1)
		return nil
	}})
}

// deliveryTime is how long after its time a delayed message may still be on the way to its queue.
const deliveryTime = 10 * time.Second

// isPending reports whether a message of the topics for delays has yet to enter its queue. One that has entered counts only if it is
// still there, because the topic may have been deleted since.
func (b *broker) isPending(parked *message.Record, now time.Time) bool {
	if _, exists := b.catalog.Topics.TopicConfigTable[source.Property(parked, message.PropertyRealTopic)]; exists {
		now = now.Add(-deliveryTime)
	}
	return b.dueOf(parked).After(now)
}

// define creates the topics and groups that a broker lacks. It leaves the others as they are.
func (p *Plan) define(ctx context.Context, b *broker) error {
	groups := maps.Clone(p.groups)
	for _, q := range b.queues {
		if name := p.missingGroup(q); name != "" {
			groups[name] = &group{config: protocol.NewSubscriptionGroupConfig(name)}
		}
	}
	topics := slices.DeleteFunc(slices.Clone(b.topics), func(t protocol.TopicConfig) bool {
		_, exists := b.catalog.Topics.TopicConfigTable[t.TopicName]
		return exists
	})
	var configs []protocol.SubscriptionGroupConfig
	for name, g := range groups {
		if _, exists := b.catalog.Groups.SubscriptionGroupTable[name]; !exists {
			configs = append(configs, g.config)
		}
	}
	if err := errors.Join(b.CreateTopics(ctx, topics), b.CreateGroups(ctx, configs)); err != nil || b.version4 {
		return err
	}
	for name, g := range groups {
		for _, topic := range g.forbidden {
			if err := b.Forbid(ctx, source.Subscription{Group: name, Topic: topic}); err != nil {
				return err
			}
		}
		for topic, share := range g.pop {
			if err := b.SetPop(ctx, source.Subscription{Group: name, Topic: topic}, share); err != nil {
				return err
			}
		}
	}
	return nil
}

// missingGroup names a group that only the copy of a queue needs, or returns "". RocketMQ takes a send to a retry topic only if the rest
// of its name is a group, also for the retries of pops.
func (p *Plan) missingGroup(q *queue) string {
	if name, isRetry := strings.CutPrefix(q.to.Topic, message.RetryPrefix); isRetry && p.groups[name] == nil && p.counts[q.from.Topic] != nil {
		return name
	}
	return ""
}

// committed returns the offset that a group had on RocketMQ, or none. One beyond the end is left from an earlier topic.
func (q *queue) committed(group string) int64 {
	if had, exists := q.broker.offsets[source.Subscription{Group: group, Topic: q.to.Topic}][q.to.ID]; exists && had <= q.highest {
		return had
	}
	return none
}

// commit stores the translated offsets of a queue. It moves no offset back, because a consumer may already run on RocketMQ.
func (q *queue) commit(ctx context.Context) error {
	for _, r := range q.translated() {
		if q.committed(r.group) >= r.offset {
			continue
		}
		if err := q.broker.Commit(ctx, r.group, q.to, r.offset); err != nil {
			return err
		}
	}
	return nil
}
