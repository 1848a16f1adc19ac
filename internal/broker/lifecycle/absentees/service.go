package absentees

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/missed"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// subgroups has a row for each subgroup of a split group, by its name. Part of the on-disk format.
const subgroups = records.Table[subgroup](store.ProgressPrefix + "subgroups")

// awayStep is how much time is added to the absences at least, so that an idle group writes few entries.
const awayStep = time.Minute

type subgroup struct {
	Subscriptions []subscription   `json:"subscriptions"`
	LeftAt        message.Position `json:"left_at,omitempty"` // see [clients.Subgroup]
	Away          int64            `json:"away_ms,omitempty"` // while other members of the group were connected
	Gaps          []gap            `json:"gaps,omitempty"`
}

type subscription struct {
	Topic      string `json:"topic"`
	Type       string `json:"type"`
	Expression string `json:"expression"`
}

// gap is the part of a queue that the group has passed without an absent subgroup.
type gap struct {
	Topic  string              `json:"topic"`
	ID     uint64              `json:"id,string"` // see [store.Store.PairID]
	Queue  int32               `json:"queue"`
	Own    message.QueueOffset `json:"own"`    // the offset of the subgroup; offset.None if it has none
	Held   message.QueueOffset `json:"held"`   // the first missed message, or else Next; offset.None without an own offset
	Next   message.QueueOffset `json:"next"`   // the messages before it are examined
	Missed int64               `json:"missed"` // those among them that only the subgroup wants
}

// Service follows the absent subgroups of a shard.
type Service struct {
	store   *store.Store
	records *records.Store
	clients *clients.Table
	missed  *missed.Ledger

	mu      sync.Mutex // held during a round; guards the following
	term    uint64
	counted time.Time // up to when the absences are counted in that term
}

// New creates the service.
func New(st *store.Store, rec *records.Store, table *clients.Table, ledger *missed.Ledger) *Service {
	return &Service{store: st, records: rec, clients: table, missed: ledger}
}

// Tend brings all subgroups up to date, and returns the names of those that must not end yet. Only the leader can call it.
func (s *Service) Tend(ctx context.Context) (staying map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	passed, names := s.elapsed(), subgroups.Keys(s.records)
	splits := s.clients.Splits()
	for _, group := range slices.Sorted(maps.Keys(splits)) {
		for _, g := range splits[group].All() {
			names = append(names, g.Name)
		}
	}
	slices.Sort(names)
	staying = map[string]bool{}
	for _, name := range slices.Compact(names) {
		group, _, _ := store.SplitMember(name)
		r := round{Service: s, group: group, name: name, split: splits[group]}
		stays, err := r.run(ctx, passed)
		if err != nil && ctx.Err() == nil && !store.AffectsShard(err) {
			s.store.Log.Warn("what a subscription has missed is not known yet; that is tried again", "group", group, "subgroup", name, "error", err)
		}
		staying[name] = stays || err != nil
	}
	return staying
}

// elapsed returns the time to add to the absences. Only the time of a running leader counts, by the monotonic clock.
func (s *Service) elapsed() time.Duration {
	if term := s.store.Term(); term != s.term || s.counted.IsZero() {
		s.term, s.counted = term, time.Now()
	}
	passed := time.Since(s.counted).Truncate(awayStep)
	s.counted = s.counted.Add(passed)
	return passed
}

// round is one look at one subgroup.
type round struct {
	*Service
	group, name string
	split       *clients.Split // nil: the group is no longer split
}

func (r *round) run(ctx context.Context, passed time.Duration) (stays bool, err error) {
	stored, known := subgroups.Get(r.records, r.name)
	row := stored.Value
	i := slices.IndexFunc(r.split.All(), func(g clients.Subgroup) bool { return g.Name == r.name })
	if i < 0 {
		return false, r.end(ctx, row)
	}
	g := r.split.Subgroups[i]
	if g.Consumer == nil && !known { // it had left before its subscriptions were stored
		return false, nil
	}
	if g.Members > 0 || g.Consumer != nil && g.LeftAt != row.LeftAt { // it has been connected since the last round
		if err := r.countUnreachable(ctx, row); err != nil {
			return true, err
		}
		row = subgroup{Subscriptions: subscriptionsOf(g.Consumer), LeftAt: g.LeftAt}
		passed = 0
	}
	if g.Members > 0 {
		stays = r.isBehind(row)
	} else {
		if slices.ContainsFunc(r.split.Subgroups, func(o clients.Subgroup) bool { return o.Members > 0 }) {
			row.Away += passed.Milliseconds()
		}
		if row.Gaps, err = r.follow(ctx, row); err != nil {
			return true, err
		}
		misses := slices.ContainsFunc(row.Gaps, func(g gap) bool { return g.Missed > 0 })
		stays = row.Away < r.store.Config().GroupAbsence.Milliseconds() && (misses || !r.isCovered(row))
	}
	if reflect.DeepEqual(row, stored.Value) {
		return stays, nil
	}
	return stays, r.records.Write(ctx, subgroups.Put(r.name, row))
}

func subscriptionsOf(c *clients.Consumer) (list []subscription) {
	for i := range c.Subscriptions {
		if s := &c.Subscriptions[i]; s.Topic != message.RetryTopic(c.Group) {
			list = append(list, subscription{s.Topic, s.Type, s.Expression})
		}
	}
	return list
}

// isBehind reports whether a subgroup has yet to catch up with the offsets of its group, which it would get if it were the last one.
func (r *round) isBehind(row subgroup) bool {
	return slices.ContainsFunc(row.Subscriptions, func(s subscription) bool {
		for _, at := range r.store.Committed(r.group, s.Topic) {
			if own, _ := r.offsetOf(r.name, s.Topic, at.Queue); own != offset.None && own < at.Offset {
				return true
			}
		}
		return false
	})
}

// offsetOf returns the offset under a name, and whether a reset of it is pending.
func (r *round) offsetOf(name, topic string, queue int32) (at message.QueueOffset, pending bool) {
	r.store.Shard.RLock()
	defer r.store.Shard.RUnlock()
	t := r.store.Offsets.Named(name, topic)
	return t.At(queue), t.Pending(queue)
}

func (r *round) pairID(topic string) uint64 {
	r.store.Shard.RLock()
	defer r.store.Shard.RUnlock()
	return r.store.PairID(r.group, topic)
}

// end counts all that a subgroup has missed as lost, and deletes its row.
func (r *round) end(ctx context.Context, row subgroup) error {
	for _, g := range row.Gaps {
		if err := r.countLost(ctx, g, g.Missed); err != nil {
			return err
		}
	}
	return r.records.Write(ctx, subgroups.Delete(r.name))
}

// countUnreachable counts the missed messages that a subgroup does not get after its return: all if it has no offset, and else the deleted ones.
func (r *round) countUnreachable(ctx context.Context, row subgroup) error {
	for _, g := range row.Gaps {
		w, ok := r.store.Window(g.Topic, g.Queue)
		if !ok || g.Missed == 0 || g.Held >= w.Low {
			continue
		}
		left := gap{Topic: g.Topic, Queue: g.Queue, Held: offset.None, Next: w.Low}
		if g.Held != offset.None {
			if err := r.examine(ctx, row, &left, g.Next); err != nil {
				return err
			}
		}
		if err := r.countLost(ctx, g, g.Missed-left.Missed); err != nil {
			return err
		}
	}
	return nil
}

func (r *round) countLost(ctx context.Context, g gap, messages int64) error {
	if messages <= 0 || g.ID != r.pairID(g.Topic) {
		return nil
	}
	r.store.Log.Warn("a group has lost messages that only an absent subscription wanted",
		"group", r.group, "subgroup", r.name, "topic", g.Topic, "queue", g.Queue, "messages", messages)
	return r.missed.Add(ctx, r.group, g.Topic, g.Queue, messages)
}
