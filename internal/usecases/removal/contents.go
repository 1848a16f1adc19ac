package removal

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/broker/transfer/salvaging"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// maxReportLines bounds each list of a report.
const maxReportLines = 20

// contents is what a shard still has.
type contents struct {
	Permanent []string // topics whose messages are not finished by consuming them
	Pending   []string // work that consumers, producers or operators have to finish
	Consumed  int64    // messages that only retention keeps
	Arrivals  int64    // messages, ever
	Closed    bool     // the shard's leader refuses sends

	// The control shard inherits these, so that no spool, salvage or binding stores a message again.
	Spools   []spooled.Spool
	Salvaged map[string]takeover.Salvaged
	Cursors  map[string][]routed.Mark
}

// inheritance returns the changes that copy a dropped shard's records to the control shard.
func (c *contents) inheritance() (changes []records.Change) {
	for i := range c.Spools {
		changes = append(changes, c.Spools[i].Put())
	}
	for _, key := range slices.Sorted(maps.Keys(c.Salvaged)) {
		changes = append(changes, salvaging.Progress.Put(key, c.Salvaged[key]))
	}
	for _, key := range slices.Sorted(maps.Keys(c.Cursors)) {
		changes = append(changes, routed.PutCursor(key, c.Cursors[key]))
	}
	return changes
}

var contentsOp = manage.DefineRead("list-remaining", func(ctx context.Context, s manage.Shard, _ struct{}) (c contents, err error) {
	c.Closed = s.Config().WriteBlock.Covers("*")
	if _, err := s.Fence(ctx); err != nil { // all sends that were acknowledged are in the views
		return c, err
	}
	// Timers and transactions become messages, so they are counted first.
	g := s.Gauges()
	c.pend(int64(g.Timers), "%d delayed messages are not due yet")
	c.pend(int64(g.Transactions), "%d transactions are not decided")
	c.pend(int64(g.Branches), "%d XA branches are prepared or not forgotten")
	c.pend(g.KafkaTransactions.Open, "%d Kafka transactions are open")
	r := s.Sampler.Count(ctx)
	c.add(r, c.addBindings(s, r), func(name string) entry.Topic { t, _ := s.Topic(name); return t }, s.Config())
	archived, err := s.Archive.Topics()
	if err != nil {
		return c, err
	}
	for _, t := range archived {
		if t.Objects > 0 {
			c.Permanent = append(c.Permanent, "topic "+t.Topic+" is archived, and has messages there")
		}
	}
	c.pend(s.Archive.Health().Expired, "%d expired objects of the archive are not deleted yet (archive-grace)")
	c.Spools, c.Salvaged, c.Cursors = s.Spooled.Spools(), s.Salvager.Records(), s.Routed.Cursors()
	c.Permanent, c.Pending = shorten(c.Permanent), shorten(c.Pending)
	return c, ctx.Err() // after the end of ctx, the reading may be an old one
})

func (c *contents) pend(count int64, format string, names ...any) {
	if count > 0 {
		c.Pending = append(c.Pending, fmt.Sprintf(format, append([]any{count}, names...)...))
	}
}

// addBindings lists what bindings have left, and returns the topics that they forward.
func (c *contents) addBindings(s manage.Shard, r *sample.Reading) (forwarded map[string]bool) {
	forwarded = map[string]bool{}
	for i := range r.Topics {
		for _, b := range s.Bindings(r.Topics[i].Name, 0) {
			forwarded[r.Topics[i].Name] = true
			c.pend(b.Lag, "%d messages of topic %s are not forwarded by binding %s", r.Topics[i].Name, b.Name)
		}
	}
	for i := range r.Bindings {
		c.pend(r.Bindings[i].DeadLetters, "%d dead letters of binding %s are neither sent again nor dismissed", r.Bindings[i].Name)
	}
	return forwarded
}

// add sorts the stored messages of a reading into the lists. subscribed has the topics that are read without a group.
func (c *contents) add(r *sample.Reading, subscribed map[string]bool, configOf func(topic string) entry.Topic, settings *config.Config) {
	for i := range r.Groups {
		g := &r.Groups[i]
		if g.Deleted || definitions.IsSystemGroup(g.Name) {
			continue
		}
		for _, s := range g.Topics {
			if !s.Dropped {
				subscribed[s.Topic] = true
				c.pend(s.Lag, "%d messages of topic %s are not consumed by group %s", s.Topic, g.Name)
			}
		}
		c.pend(g.DeadLetters, "%d dead letters of group %s are neither sent again nor dismissed", g.Name)
	}
	for _, t := range r.Topics {
		c.Arrivals += t.In
		switch {
		case t.Stored == 0 || definitions.IsSystemTopic(t.Name) && t.Name != message.TopicUndelivered:
		case configOf(t.Name).Attributes[entry.AttributeCleanup] == entry.Compaction:
			c.Permanent = append(c.Permanent, "topic "+t.Name+" is compacted, and has messages there")
		case settings.Outlasts(entry.RetentionTime(configOf(t.Name).Attributes)):
			c.Permanent = append(c.Permanent, "topic "+t.Name+" is kept longer than the log, and has messages there")
		case !subscribed[t.Name] && !message.IsDLQTopic(t.Name):
			c.pend(t.Stored, "%d messages of topic %s have no consumer group", t.Name)
		case t.Type == sending.TypeLite: // lag counts only the lite topics that are subscribed now
			c.pend(t.Stored, "%d messages of the lite topics of %s have not expired", t.Name)
		default:
			c.Consumed += t.Stored
		}
	}
}

// pinned lists the topics that would have no queues, or no write queues, on the shards that stay.
func pinned(topics []entry.Topic, staying []string, shard string) (lines []string) {
	for i := range topics {
		t := &topics[i]
		own, there := t.On(shard)
		if !there || strings.HasPrefix(t.Name, "%") {
			continue
		}
		switch others := slices.Collect(maps.Values(t.Configs(staying))); {
		case len(others) == 0:
			lines = append(lines, "topic "+t.Name+" is on no shard that stays")
		case isWritable(own) && !slices.ContainsFunc(others, isWritable):
			lines = append(lines, "topic "+t.Name+" is written on no shard that stays: first give it write queues there with `metaq topic update`")
		}
	}
	slices.Sort(lines)
	return shorten(lines)
}

func isWritable(t entry.Topic) bool { return t.WriteQueues > 0 && t.Perm&config.PermWrite != 0 }

func shorten(lines []string) []string {
	if len(lines) <= maxReportLines {
		return lines
	}
	return append(lines[:maxReportLines:maxReportLines], fmt.Sprintf("and %d more", len(lines)-maxReportLines))
}
