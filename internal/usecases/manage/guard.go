package manage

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
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// nextDiscard is the remedy for a change that would lose pending messages.
const nextDiscard = "to give all this up, repeat the change with discard (--discard)"

// refuseLoss is the [admin.Guard] for the ways that cannot discard, such as mqadmin and approval.
func (m *Service) refuseLoss(ctx context.Context, old *entry.Topic, after map[string]entry.Topic) error {
	_, err := m.checkLoss(ctx, old, m.cutsBetween(old, after), false)
	if refusal.Is(err, refusal.Conflict) {
		why := refusal.Of(err)
		why.Next = strings.Replace(why.Next, nextDiscard, "`metaq topic update "+names.ShownTopic(old.Name)+" --discard` gives all this up", 1)
	}
	return withNextInText(err)
}

// withNextInText moves the remedy of a refusal into its text, for clients that show nothing else.
func withNextInText(err error) error {
	if err == nil || refusal.Of(err).Next == "" {
		return err
	}
	why := *refusal.Of(err)
	why.Text, why.Next = why.Text+"; "+why.Next, ""
	return &why
}

// guard runs a change that removes part of a topic. It refuses while data is pending there, unless the caller discards the data; the audit
// trail then lists what was discarded.
func (m *Service) guard(ctx context.Context, c *broker.Caller, t *entry.Topic, cuts []map[string]shardCut, discard bool, change func() error) error {
	lines, err := m.checkLoss(ctx, t, cuts, discard)
	if err != nil {
		return err
	}
	if err = change(); err == nil && len(lines) > 0 {
		m.auditDiscard(ctx, c, t.Name, lines)
	}
	return err
}

// checkLoss lists the pending data that cuts take, and refuses them unless the caller discards the data.
func (m *Service) checkLoss(ctx context.Context, t *entry.Topic, cuts []map[string]shardCut, discard bool) (lines []string, _ error) {
	drains := false
	for _, some := range cuts {
		p, err := m.plan(ctx, t, some, false)
		switch {
		case refusal.Is(err, refusal.Unsupported): // a leader of an older release cannot count
		case err != nil && discard:
			lines = append(lines, "not counted: "+err.Error())
		case err != nil:
			return nil, err
		default:
			lines = append(lines, p.Lines()...)
			drains = drains || slices.ContainsFunc(p.Pending, func(one Pending) bool { return one.Kind != PendingExpired && one.Kind != PendingBinding })
		}
	}
	if len(lines) == 0 || discard {
		return lines, nil
	}
	next := nextDiscard
	if drains {
		next = "`metaq topic resize --drain` removes queues when they are consumed; " + next
	}
	return nil, &refusal.Error{
		Reason: refusal.Conflict, Text: fmt.Sprintf("topic %s would lose what is still pending: %s", names.ShownTopic(t.Name), strings.Join(lines, "; ")),
		Next: next,
	}
}

func (m *Service) auditDiscard(ctx context.Context, c *broker.Caller, topic string, lines []string) {
	if _, err := auditDiscardOp.On(ctx, m, c, m.Control(), Named[[]string]{topic, lines}); err != nil {
		m.opts.Throttled.Warn("the audit trail lacks what a change has discarded", "topic", topic, "pending", lines, "error", err)
	}
}

var auditDiscardOp = Define("note-discard", func(ctx context.Context, s Shard, in Named[[]string]) (none struct{}, _ error) {
	s.Audit.RecordCompleted(ctx, s.Caller, audit.Change{Action: "discard pending", Kind: "topic", Name: in.Name, After: map[string]any{"pending": in.Request}})
	return none, nil
})

// cutsBetween returns what new configurations take from a topic: by fewer read queues, by a shorter or smaller retention, by compaction,
// and by no longer keeping unconsumed messages.
func (m *Service) cutsBetween(t *entry.Topic, after map[string]entry.Topic) []map[string]shardCut {
	fewer, older, smaller, unfinished := map[string]shardCut{}, map[string]shardCut{}, map[string]shardCut{}, map[string]shardCut{}
	_, resizing := m.catalog.Admin(resizer).Resizing(t) // then other numbers of queues are refused anyway
	for shard, old := range t.Configs(m.shards()) {
		next := after[shard]
		if next.ReadQueues < old.ReadQueues && !resizing {
			fewer[shard] = shardCut{From: next.ReadQueues}
		}
		if cut, ok := retentionCut(m.catalog.Config(), &old, &next); ok {
			older[shard] = cut
		}
		if cut, ok := sizeCut(m.catalog.Config(), &old, &next); ok {
			smaller[shard] = cut
		}
		if cut, ok := unconsumedCut(m.catalog.Config(), &old, &next); ok && older[shard] != cut {
			unfinished[shard] = cut
		}
		if next.Compacted() && !old.Compacted() { // a later value of its key may replace any message
			unfinished[shard] = shardCut{Older: time.Nanosecond, Unfinished: true}
		}
	}
	return slices.DeleteFunc([]map[string]shardCut{fewer, older, smaller, unfinished}, func(cuts map[string]shardCut) bool { return len(cuts) == 0 })
}

// retentionCut returns what a shorter retention time takes. Of a topic that outlives the log all messages count, of others the awaited ones.
func retentionCut(c *config.Config, old, next *entry.Topic) (_ shardCut, takes bool) {
	before, own := entry.RetentionTime(old.Attributes), entry.RetentionTime(next.Attributes)
	keep := cmp.Or(own, c.RetentionTime)
	cut := shardCut{Older: cmp.Or(keep, entry.Forever), Logged: !c.Outlasts(keep)}
	switch {
	case own == before || own == entry.Forever:
		return cut, false
	case c.Outlasts(before):
		return cut, before == entry.Forever || keep < before
	}
	cut.Unfinished = true
	return cut, own > 0 && (before == 0 || own < before) && !next.KeepsUnconsumed()
}

// sizeCut returns what new or lower limits of the size take. The same messages count as for [retentionCut].
func sizeCut(c *config.Config, old, next *entry.Topic) (_ shardCut, takes bool) {
	lowered := func(attribute string) int64 {
		before, _ := strconv.ParseInt(old.Attributes[attribute], 10, 64)
		limit, _ := strconv.ParseInt(next.Attributes[attribute], 10, 64) // the change refuses an invalid one
		if before > 0 && limit >= before {
			return 0
		}
		return max(limit, 0)
	}
	cut := shardCut{Bytes: lowered(entry.AttributeRetentionBytes), QueueBytes: lowered(entry.AttributeQueueBytes)}
	cut.Older = time.Nanosecond // a leader of release 1.0 knows no sizes, and counts all
	cut.Unfinished = !c.Outlasts(entry.RetentionTime(old.Attributes))
	return cut, (cut.Bytes > 0 || cut.QueueBytes > 0) && (!cut.Unfinished || !next.KeepsUnconsumed())
}

// unconsumedCut returns what retention takes when a topic ceases to keep its unconsumed messages.
func unconsumedCut(c *config.Config, old, next *entry.Topic) (_ shardCut, takes bool) {
	was, becomes := old.Attributes[entry.AttributeUnconsumed], next.Attributes[entry.AttributeUnconsumed]
	keep := entry.RetentionTime(next.Attributes)
	cut := shardCut{Older: cmp.Or(keep, c.RetentionTime, entry.Forever), Logged: !c.Outlasts(keep), Unfinished: true}
	if entry.LimitsSize(next.Attributes) { // any of them may be beyond that size
		cut.Older = time.Nanosecond
	}
	return cut, was != becomes && was != entry.DeleteUnconsumed && !next.KeepsUnconsumed()
}
