package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/lifecycle/holding"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// DiscardKey stands among the changes of settings. With the value true, a new retention may delete messages that somebody awaits.
const DiscardKey = "discard"

// Retention has the settings by which a shard deletes the messages of topics without a retention of their own.
type Retention struct {
	Time, Absence    time.Duration
	Bytes            int64 // 0: no limit
	DeleteUnconsumed bool
}

// takesMore reports whether r deletes messages that old keeps.
func (r Retention) takesMore(old Retention) bool {
	return r.Time < old.Time || r.Bytes > 0 && (old.Bytes == 0 || r.Bytes < old.Bytes) || r.DeleteUnconsumed && !old.DeleteUnconsumed
}

// RetentionChange is the retention of a shard before and after a change of settings.
type RetentionChange struct{ Old, New Retention }

// RetentionLoss is what a new retention takes from a topic. For a size it is an estimate.
type RetentionLoss struct {
	Topic            string
	Deleted, Awaited int64 // messages; the latter are those that somebody waits for
}

var retentionLossOp = DefineRead("retention-loss", func(ctx context.Context, s Shard, changes map[string]RetentionChange) (list []RetentionLoss, _ error) {
	change, logBytes := changes[s.Name], int64(0)
	for _, segment := range s.Shard().Log().Segments() {
		logBytes += segment.DiskBytes
	}
	s.Holding.FindReaders()
	for _, index := range s.Holding.Topics() {
		loss, err := s.retentionLoss(ctx, s.Holding.Look(index), change, shareWithin(change.New.Bytes, logBytes))
		if err != nil {
			return nil, err
		}
		if loss.Deleted+loss.Awaited > 0 {
			list = append(list, loss)
		}
	}
	return list, nil
})

// retentionLoss counts what a change takes from a topic. kept is the part of the log that the new size allows.
func (s Shard) retentionLoss(ctx context.Context, t *holding.Topic, change RetentionChange, kept float64) (loss RetentionLoss, _ error) {
	name, next := t.Index.Name, change.New
	row, exists := s.Topic(name)
	loss.Topic = name
	for _, h := range s.Holding.Holders(t) {
		if h.Kind == sample.HeldByGroup && !h.Lapsed && !t.Keeps && h.Absent >= next.Absence {
			loss.Awaited = max(loss.Awaited, h.Messages)
		}
	}
	if !exists || !next.takesMore(change.Old) || row.Compacted() || entry.HasOwnRetention(row.Attributes) || message.IsSystemTopic(name) && !t.Spares {
		return loss, nil
	}
	spares := t.Keeps || !next.DeleteUnconsumed && row.Attributes[entry.AttributeUnconsumed] != entry.DeleteUnconsumed
	if !t.Spares { // it has no holders yet
		t = s.Holding.LookAs(t.Index, holding.Policy{Spares: true})
	}
	var awaited int64
	for id, q := range t.Queues {
		young, err := s.admin().SearchOffset(ctx, name, int32(id), max(s.admin().Now()-next.Time.Milliseconds(), 0), false)
		if err != nil {
			return loss, err
		}
		young = max(young, q.End-message.QueueOffset(kept*float64(q.End-q.Low)))
		if spares {
			young = min(young, q.Awaited)
		}
		loss.Deleted, awaited = loss.Deleted+int64(max(young-q.Low, 0)), awaited+int64(max(young-q.Awaited, 0))
	}
	loss.Awaited = max(loss.Awaited, awaited)
	return loss, nil
}

// PlanSettings lists, by topic, what a change of settings would let retention delete.
func (m *Service) PlanSettings(ctx context.Context, c *broker.Caller, changes map[string]string) ([]RetentionLoss, error) {
	if err := m.Admit(c, admission.Configure, admission.Cluster.Any()); err != nil || m.opts.Retention == nil {
		return nil, err
	}
	byShard, err := m.opts.Retention(changes)
	if err != nil {
		return nil, err
	}
	return m.retentionLosses(ctx, byShard, func(c RetentionChange) bool { return c.New.takesMore(c.Old) })
}

// retentionLosses asks the shards at which absent groups may lapse, and those that counts selects.
func (m *Service) retentionLosses(ctx context.Context, changes map[string]RetentionChange, counts func(RetentionChange) bool) ([]RetentionLoss, error) {
	shards := slices.DeleteFunc(slices.Clone(m.shards()), func(shard string) bool {
		c := changes[shard]
		return c.New.Absence >= c.Old.Absence && !counts(c)
	})
	if len(shards) == 0 {
		return nil, nil
	}
	parts, missing, err := retentionLossOp.among(ctx, m, resizer, shards, changes)
	var sums []RetentionLoss
	for _, one := range slices.SortedFunc(slices.Values(slices.Concat(parts...)), func(a, b RetentionLoss) int { return strings.Compare(a.Topic, b.Topic) }) {
		if n := len(sums) - 1; n >= 0 && sums[n].Topic == one.Topic {
			sums[n].Deleted, sums[n].Awaited = sums[n].Deleted+one.Deleted, sums[n].Awaited+one.Awaited
		} else {
			sums = append(sums, one)
		}
	}
	return sums, RequireAll(missing, err)
}

// GuardRetention refuses a change of the shards' retention that would delete awaited messages, unless the caller discards those.
func (m *Service) GuardRetention(ctx context.Context, c *broker.Caller, changes map[string]RetentionChange, discard bool, change func() error) error {
	losses, err := m.retentionLosses(ctx, changes, func(c RetentionChange) bool { return c.New.DeleteUnconsumed && c.New.takesMore(c.Old) })
	if err != nil && !discard && !refusal.Is(err, refusal.Unsupported) { // a leader of an older release cannot count
		return err
	}
	losses = slices.DeleteFunc(losses, func(l RetentionLoss) bool { return l.Awaited == 0 })
	if len(losses) > 0 && !discard {
		var lines []string
		for _, l := range losses {
			lines = append(lines, fmt.Sprintf("%d of %s", l.Awaited, names.ShownTopic(l.Topic)))
		}
		return refusal.New(refusal.Conflict, "the new retention would delete messages that somebody waits for: %.1000s; `metaq topic holders` names who waits, and "+
			"`metaq cluster config --discard` gives them up", strings.Join(lines, ", "))
	}
	if err := change(); err != nil {
		return err
	}
	for _, l := range losses {
		m.auditDiscard(ctx, c, l.Topic, []string{fmt.Sprintf("%s: %d", pendingTexts[PendingExpired], l.Awaited)})
	}
	return nil
}
