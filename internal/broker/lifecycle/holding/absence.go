package holding

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// absences has the keys GROUP/TOPIC, and countedKey. Part of the on-disk format.
const absences = records.Table[absence](store.ProgressPrefix + "absences")

// countedKey is there once a leader has counted absences in this shard.
const countedKey = "counted"

const (
	// periodsPerSweep is how many periods of retention lie between two sweeps at least.
	periodsPerSweep = 5
	// absenceSteps is how often an absence is stored until group-absence-time. A new leader goes on from the stored one.
	absenceSteps = 1024
)

// absence is for how long messages have waited for a group that has no members, while its offsets have stayed the same.
type absence struct {
	Mark   uint64 `json:"mark,string"` // see attendance
	Millis int64  `json:"ms"`
}

func (a absence) duration() time.Duration { return time.Duration(a.Millis) * time.Millisecond }

func absenceKey(group, topic string) string { return group + "/" + topic }

// attendance says whether a group still consumes a topic.
type attendance struct {
	present bool          // a connected member reads the topic, or an operator holds the group
	mark    uint64        // changes with the group's offsets
	absent  time.Duration // as it is stored
	lapsed  bool          // the group holds nothing any more
}

// attendanceOf is that of a group or of one of its members. REQUIRES: the state lock, shared.
func (s *Service) attendanceOf(name string, t *Topic) attendance {
	topic := t.Index.Name
	group, _, _ := store.SplitMember(name)
	a, offsets := attendance{present: s.isPresent(name, topic), mark: s.store.PairID(group, topic)}, s.store.Offsets.Named(name, topic)
	if g := s.store.Groups.Get([]byte(group)); g != nil && breaker.Held(&g.Group) {
		a.present = true
	}
	for id := range int32(len(t.Queues)) {
		a.mark += uint64(offsets.At(id) - offset.None)
	}
	if stored, ok := absences.Peek(s.src.Records, absenceKey(name, topic)); ok && !a.present && stored.Mark == a.mark {
		a.absent = stored.duration()
		a.lapsed = a.absent >= s.store.Config().GroupAbsence && !t.anyGroup
	}
	return a
}

// isPresent reports whether a connected member reads a topic under a name. REQUIRES: the state lock, shared.
func (s *Service) isPresent(name, topic string) bool {
	group, _, member := store.SplitMember(name)
	if s.broadcast(name, topic) != nil && (member || s.src.Clients.Size(group) > 0) && !message.IsRetryTopic(topic) {
		return true
	}
	return slices.ContainsFunc(s.src.Clients.Members(group), func(m clients.Member) bool {
		c := m.Consumer
		reads := c.Of([]byte(topic)) != nil || len(c.Subscriptions) == 0 || message.IsRetryTopic(topic)
		return reads && c.Model != clients.Broadcasting && (!member || c.Subgroup() == name)
	})
}

// sweeper counts absences during one term.
type sweeper struct {
	*Service
	known     map[string]absence // by key; newer than the table
	estimates bool               // no leader has counted yet
}

// Lead counts the absences and the losses of groups, and measures what is held, until ctx ends. It is a duty of the leader, and takes at most
// a fiftieth of the time.
func (s *Service) Lead(ctx context.Context) error {
	defer s.report.Store(new(Report))
	_, counted := absences.Get(s.src.Records, countedKey)
	w := sweeper{Service: s, estimates: !counted}
	for pause := time.Duration(0); period.Sleep(ctx, pause); {
		began := time.Now()
		if err := w.sweep(ctx, pause); err != nil && ctx.Err() == nil && !store.AffectsShard(err) {
			s.store.Log.Warn("the absences and losses of groups are not stored yet; that is tried again", "error", err)
		}
		pause = max(period.Until(periodsPerSweep*s.store.Config().RetentionPeriod), min(50*time.Since(began), time.Minute))
	}
	return nil
}

// sweep looks at all topics, and adds the time since the last sweep to the absences.
func (w *sweeper) sweep(ctx context.Context, passed time.Duration) error {
	w.FindReaders()
	var report Report
	var changes []records.Change
	before, stale := w.known, map[string]bool{}
	w.known = map[string]absence{}
	for _, key := range absences.Keys(w.src.Records) {
		stale[key] = key != countedKey
	}
	waiting, lapses := false, false
	for _, index := range w.Topics() {
		t := w.Look(index)
		for i := range t.holders {
			h := &t.holders[i]
			waiting = waiting || h.waits
			if h.kind != sample.HeldByGroup || h.present {
				continue
			}
			key := absenceKey(h.name, index.Name)
			now := w.advance(t, h, before[key], passed)
			w.known[key], stale[key] = now, stale[key] && h.absent == 0
			if w.isDue(h.absent, now.duration()) {
				changes, stale[key] = append(changes, absences.Put(key, now)), false
			}
			h.absent = now.duration()
			lapses = lapses || h.absent >= w.store.Config().GroupAbsence
		}
		report.add(w.Service, t)
	}
	report.absences = w.known
	w.report.Store(report.sorted())
	w.estimates = false
	for _, key := range slices.Sorted(maps.Keys(stale)) {
		if stale[key] {
			changes = append(changes, absences.Delete(key))
		}
	}
	switch _, counted := absences.Get(w.src.Records, countedKey); {
	case counted:
	case lapses || waiting && !w.raisesFormat():
		changes = append(changes, absences.Put(countedKey, absence{}))
	default: // nothing depends on a stored absence yet
		changes = nil
	}
	if err := w.src.Records.WriteAll(ctx, changes...); err != nil {
		return err
	}
	if w.raisesFormat() { // its gaps are those of an earlier build
		return nil
	}
	if err := w.CountLost(ctx, ""); err != nil { // a crash may have come between a deletion and its count
		return err
	}
	return w.src.Missed.Tidy(ctx)
}

// raisesFormat reports whether a record would keep earlier builds from opening the folder.
func (s *Service) raisesFormat() bool {
	return !s.store.Allowed(entry.KindPutRecord) && s.src.FolderFormat != nil && s.src.FolderFormat() < entry.KindPutRecord.Format()
}

// advance returns the absence of a group without members. last is that of the previous sweep.
func (w *sweeper) advance(t *Topic, h *holder, last absence, passed time.Duration) absence {
	now := absence{h.mark, h.absent.Milliseconds()}
	switch {
	case last.Mark == h.mark && h.waits:
		now.Millis = max(now.Millis, last.Millis+passed.Milliseconds())
	case last.Mark == h.mark:
		now.Millis = max(now.Millis, last.Millis)
	case w.estimates && h.waits:
		now.Millis = max(now.Millis, w.estimate(t, h.name))
	}
	return now
}

// isDue reports whether an absence has grown enough to be stored again. Beyond group-absence-time it is stored whenever it has doubled.
func (w *sweeper) isDue(stored, now time.Duration) bool {
	limit := w.store.Config().GroupAbsence
	if stored >= limit {
		return now >= 2*stored
	}
	return now >= limit || now-stored > limit/absenceSteps
}

// estimate returns for how many ms a group had been idle when an earlier release stopped, which has stored no such time. That is the time
// in which its unread messages came, and the deleted ones count at the rate of the others.
func (s *Service) estimate(t *Topic, group string) (idle int64) {
	for _, committed := range s.store.Committed(group, t.Index.Name) {
		w, ok := s.store.Window(t.Index.Name, committed.Queue)
		if !ok {
			continue
		}
		first := max(committed.Offset, w.Logged())
		end, err := w.Since(s.opened)
		if err != nil || end-first < 2 {
			continue
		}
		from, errFrom := w.StoreTime(first)
		until, errUntil := w.StoreTime(end - 1)
		if errFrom == nil && errUntil == nil {
			idle = max(idle, int64(float64(until-from)*float64(end-committed.Offset)/float64(end-first)))
		}
	}
	return idle
}

// CountLost stores what the groups of a topic, or of all if it is "", have lost by deletions. Only the leader can.
func (s *Service) CountLost(ctx context.Context, topic string) error {
	return s.src.Missed.CountDeleted(ctx, slices.DeleteFunc(s.store.Pairs(topic), func(p store.Pair) bool { return s.Broadcasts(p.Group) }))
}

// Broadcasts reports whether a group's members go by their own offsets, and not by the group's.
func (s *Service) Broadcasts(group string) bool {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	_, only := s.src.Clients.BroadcastOnly(group)
	return only
}
