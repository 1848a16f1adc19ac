package holding

import (
	"cmp"
	"slices"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Report says who holds how much of a shard.
type Report struct {
	Holders []sample.Holder // those for whom messages wait, the largest first
	Bytes   int64           // of the awaited messages, each counted once

	absences map[string]absence // newer than the stored ones
}

// Latest returns the report of the leader's last sweep, which must not be changed. That of a follower is empty.
func (s *Service) Latest() *Report { return s.report.Load() }

// Measure makes a report now, of one topic with its lite topics or of all if it is "". It may wait for the disk.
func (s *Service) Measure(topic string) *Report {
	s.FindReaders()
	var r Report
	for _, index := range s.Topics() {
		if parent, _, _ := queue.SplitLite(index.Name); topic == "" || topic == index.Name || topic == parent {
			r.add(s, s.Look(index))
		}
	}
	return r.sorted()
}

func (r *Report) add(s *Service, t *Topic) {
	r.Holders = append(r.Holders, s.Holders(t)...)
	for _, q := range t.Queues {
		if !message.IsLight(t.Index.Name) { // their topics have these bytes too
			r.Bytes += s.Bytes(q.Index, q.Awaited, q.End)
		}
	}
}

func (r *Report) sorted() *Report {
	slices.SortStableFunc(r.Holders, sample.CompareHolders)
	return r
}

// Holders measures those for whom messages of a topic wait. The topic's own retention counts as one, unless the archive has the messages.
func (s *Service) Holders(t *Topic) (list []sample.Holder) {
	holders := t.holders
	if t.Promise > 0 || t.Index.Retained() && !t.Spares {
		own := Topic{Queues: slices.Clone(t.Queues)}
		own.add(holder{kind: sample.HeldByRetention}, fromList(nil))
		holders = slices.Concat(holders, own.holders)
	}
	for i := range holders {
		h := &holders[i]
		if !h.waits {
			continue
		}
		one := sample.Holder{Topic: t.Index.Name, Kind: h.kind, Name: h.name, Absent: h.absent, Lapsed: h.lapsed}
		if swept := s.Latest().absences[absenceKey(h.name, t.Index.Name)]; h.kind == sample.HeldByGroup && !h.present && swept.Mark == h.mark {
			one.Absent = max(one.Absent, swept.duration())
		}
		one.AbsenceUse = float64(one.Absent) / float64(s.store.Config().GroupAbsence)
		for id, q := range t.Queues {
			one.Messages, one.Bytes = one.Messages+int64(q.End-h.from[id]), one.Bytes+s.Bytes(q.Index, h.from[id], q.End)
		}
		list = append(list, one)
	}
	slices.SortStableFunc(list, sample.CompareHolders)
	return list
}

// sampledEntries is how many index entries at each end of a range give the size of its messages.
const sampledEntries = 32

// Bytes estimates the size of a queue's records from an offset up to another. It may wait for the disk.
func (s *Service) Bytes(q *queue.Queue, from, to message.QueueOffset) int64 {
	if from >= to {
		return 0
	}
	var entries [sampledEntries]queue.Entry
	var bytes, n int64
	for _, first := range [...]message.QueueOffset{from, max(to-sampledEntries, from+sampledEntries)} {
		if first >= to {
			break
		}
		found, _ := s.store.RawEntries(q, first, entries[:min(to-first, sampledEntries)]) // a later estimate tries again
		for _, e := range found {
			bytes, n = bytes+int64(e.Size), n+1
		}
	}
	return int64(float64(bytes) * float64(to-from) / float64(cmp.Or(n, 1)))
}
