package retention

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Above disk-max-use, a topic is refused once the bytes that retention cannot delete have grown by a quarter of the room that is left below
// disk-stop-use. So the topic that grows fastest stops first, and leaves room for the others.

const (
	roomDivisor = 4
	// nearlyShort is the part of the disk below disk-max-use in which topics are measured already.
	nearlyShort = 0.05
	// looksPerPeriod is how often the topics are measured in a period of retention while the disk is nearly short.
	looksPerPeriod = 10
)

// queueLevel is a queue at one moment.
type queueLevel struct {
	end     message.QueueOffset
	arrived int64 // see queue.Queue.Bytes
	stays   int64 // messages that retention cannot delete
}

// topicLevel is a topic at one moment.
type topicLevel struct {
	queues []queueLevel
	parked int64 // see queue.Topic.Parked
}

// growth returns the bytes that have arrived since an earlier level, and by how many bytes those that stay have grown.
func (l topicLevel) growth(before topicLevel) (arrived, stays int64) {
	for id, now := range l.queues {
		var was queueLevel
		if id < len(before.queues) {
			was = before.queues[id]
		}
		if bytes, messages := now.arrived-was.arrived, now.end-was.end; messages > 0 {
			arrived, stays = arrived+bytes, stays+int64(float64(bytes)*float64(now.stays-was.stays)/float64(messages))
		}
	}
	return arrived + l.parked - before.parked, stays + l.parked - before.parked
}

type levels map[*queue.Topic]topicLevel

// shortage is the state of the task that refuses the topics which fill the disk.
type shortage struct {
	s         *Service
	sinceFull levels // when the disk passed disk-max-use; nil while it is far from that
	sinceStop levels // when retention ceased to free the log. From then on, all that arrives stays.
	published time.Time
}

// runShortageWatch refuses the topics that fill the disk until ctx ends, in at most a twentieth of the time.
func (s *Service) runShortageWatch(ctx context.Context) error {
	w := shortage{s: s}
	s.PublishHolders(nil)
	for pause := time.Duration(0); period.Sleep(ctx, pause); {
		began := time.Now()
		w.runOnce()
		pause = period.Until(s.store.Config().RetentionPeriod)
		if w.sinceFull != nil {
			pause = max(s.store.Config().RetentionPeriod/looksPerPeriod, 20*time.Since(began))
		}
	}
	return nil
}

func (w *shortage) runOnce() {
	s, c := w.s, w.s.store.Config()
	use := s.decisiveDisk()
	if use.share() <= c.DiskMaxUse-nearlyShort {
		if w.sinceFull != nil {
			*w = shortage{s: s}
			s.refuseTopics(nil)
			s.PublishHolders(nil)
		}
		return
	}
	now := s.measureLevels()
	if w.sinceFull == nil || use.share() <= c.DiskMaxUse {
		w.sinceFull, w.sinceStop = now, now
	}
	if !s.logStuck.Load() {
		w.sinceStop = now
	}
	room := max(int64(c.DiskStopUse*float64(use.used+use.free))-use.used, 0)
	grown := map[*queue.Topic]int64{}
	for t, level := range now {
		_, stays := level.growth(w.sinceFull[t])
		arrived, _ := level.growth(w.sinceStop[t])
		if bytes := max(stays, arrived); bytes > 0 {
			grown[s.sourceOf(t)] += bytes
		}
	}
	maps.DeleteFunc(grown, func(_ *queue.Topic, bytes int64) bool { return bytes <= room/roomDivisor })
	if s.refuseTopics(grown) || time.Since(w.published) > looksPerPeriod*c.RetentionPeriod {
		w.published = time.Now()
		s.PublishHolders(s.holding.Measure("").Holders)
	}
}

// decisiveDisk is this node's disk or, if that has more room, the fullest one among those of the emptiest majority. A minority of full disks
// stops no sends.
func (s *Service) decisiveDisk() (own diskUse) {
	own.used, own.free, own.known = s.store.Shard.DiskSpace()
	reports := s.store.Shard.DiskReports().Current()
	if len(reports) == 0 || !s.store.Shard.Leads() {
		return own
	}
	var disks []diskUse
	for _, id := range s.store.Shard.Status().Voters { // a replica that reports nothing has room
		size := cmp.Or(reports[id].Size, own.used+own.free)
		used := int64(reports[id].Use * float64(size))
		disks = append(disks, diskUse{used, size - used, size > 0})
	}
	slices.SortFunc(disks, func(a, b diskUse) int { return cmp.Compare(a.share(), b.share()) })
	if len(disks) > 0 && disks[len(disks)/2].share() > own.share() {
		return disks[len(disks)/2]
	}
	return own
}

func (s *Service) measureLevels() levels {
	s.store.Shard.RLock()
	all := levels{}
	s.store.Queues.Each(func(name string, q *queue.Queue) {
		t := q.Topic()
		if message.IsLight(name) { // what it holds keeps the log, and then all arrivals count
			all[t] = topicLevel{queues: []queueLevel{{end: q.End(), arrived: q.Bytes()}}}
		} else if q.End() > 0 || t.Parked.Load() != 0 {
			all[t] = topicLevel{}
		}
	})
	s.store.Shard.RUnlock()
	for index := range all {
		if message.IsLight(index.Name) {
			continue
		}
		t := s.holding.Look(index)
		level := topicLevel{parked: index.Parked.Load()}
		s.store.Shard.RLock()
		for _, q := range t.Queues {
			if t.Promise > 0 || index.Retained() && !t.Spares {
				q.Awaited = q.Low
			}
			level.queues = append(level.queues, queueLevel{q.Index.End(), q.Index.Bytes(), int64(q.End - q.Awaited)})
		}
		s.store.Shard.RUnlock()
		all[index] = level
	}
	return all
}

// sourceOf returns the topic from which the newest of a group's retries or dead letters has come, or else the given one.
func (s *Service) sourceOf(t *queue.Topic) *queue.Topic {
	group, dead := strings.CutPrefix(t.Name, message.DLQPrefix)
	w, ok := s.store.Window(t.Name, 0)
	if !ok || !message.IsRetryTopic(t.Name) && (!dead || letters.ReturnsToTopics(group)) {
		return t
	}
	found, err := s.store.RawEntries(w.Queue, w.High-1, make([]queue.Entry, 1))
	if err != nil || len(found) == 0 {
		return t
	}
	newest, _ := s.store.Record(found[0]) // one that cannot be read names no topic
	name, _ := message.Property(newest.Properties, message.PropertyRetryTopic)
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	return cmp.Or(s.store.Queues.Topic(name), t)
}

// refuseTopics has sends to some topics refused, and reports whether one of them is new. It omits those that take no sends of clients.
func (s *Service) refuseTopics(grown map[*queue.Topic]int64) (added bool) {
	var before map[*queue.Topic]*refusal.Error
	if known := s.store.RefusingGrowth.Load(); known != nil {
		before = *known
	}
	now, most := map[*queue.Topic]*refusal.Error{}, int64(math.MinInt64)
	var fastest *refusal.Error
	for _, t := range slices.SortedFunc(maps.Keys(grown), func(a, b *queue.Topic) int { return strings.Compare(a.Name, b.Name) }) {
		if message.SendForbidden(t.Name) || t.Name == message.TopicTimer {
			continue
		}
		if now[t] = before[t]; now[t] == nil {
			now[t], added = s.growthRefusal(t), true
			s.store.Log.Warn("sends to a topic are refused: it fills the disk", "topic", t.Name, "reason", now[t].Text)
		}
		if grown[t] > most {
			fastest, most = now[t], grown[t]
		}
	}
	for t := range before {
		if now[t] == nil {
			s.store.Log.Info("sends to a topic are accepted again", "topic", t.Name)
		}
	}
	s.fastestRefused.Store(fastest)
	if len(now) == 0 {
		s.store.RefusingGrowth.Store(nil)
	} else {
		s.store.RefusingGrowth.Store(&now)
	}
	return added
}

// growthRefusal names the largest holder of the topic. It names nothing of other topics, which the sender may have no right to see.
func (s *Service) growthRefusal(t *queue.Topic) *refusal.Error {
	cause, remedy := "its delayed or failed messages, or other data, keep retention from freeing the disk", "see metaq topic holders"
	if holders := s.holding.Holders(s.holding.Look(t)); len(holders) > 0 && !holders[0].Lapsed {
		h := &holders[0]
		cause, remedy = fmt.Sprintf("%s holds %.1f MiB of it", h.Who(), float64(h.Bytes)/(1<<20)), h.Remedy()
	}
	remedy += ", or enlarge the disk"
	return &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.NoSpace, Setting: refusal.DiskMaxUse, Next: remedy, Text: fmt.Sprintf(
		"topic %s fills the disk, which is more than %.0f %% full (%s): %s; %s", names.ShownTopic(t.Name), 100*s.store.Config().DiskMaxUse, refusal.DiskMaxUse, cause, remedy)}
}

// maxAbsent bounds the absent groups in a reading.
const maxAbsent = 100

// Holding describes what retention leaves, by the leader's latest measurements.
func (s *Service) Holding() sample.Holding {
	report := s.holding.Latest()
	h := sample.Holding{Bytes: report.Bytes}
	if len(report.Holders) > 0 && !report.Holders[0].Lapsed {
		h.Largest = report.Holders[0]
	}
	for i := range report.Holders {
		if one := &report.Holders[i]; one.Absent > 0 {
			h.Absent = append(h.Absent, *one)
		}
	}
	slices.SortStableFunc(h.Absent, func(a, b sample.Holder) int { return cmp.Compare(b.Absent, a.Absent) })
	h.Absent = h.Absent[:min(len(h.Absent), maxAbsent)]
	if refused, fastest := s.store.RefusingGrowth.Load(), s.fastestRefused.Load(); refused != nil && fastest != nil {
		h.Refused, h.Refusal = len(*refused), fastest.Text
	}
	if early := s.lastEarly.Load(); early != nil && time.Since(early.at) < sample.Recent {
		h.Early = early.why
	}
	return h
}
