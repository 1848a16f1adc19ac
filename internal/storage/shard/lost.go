package shard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// CloseGaps closes gaps of the log in a folder, see [commitlog.CloseGaps]. The views beside it may still name messages that were in them, and are folded
// again by the next start. fs is vfs.Default when nil.
func CloseGaps(dir string, fs vfs.FS, gaps []commitlog.Gap) error {
	if fs == nil {
		fs = vfs.Default
	}
	views := fs.PathJoin(fs.PathDir(dir), viewsName)
	if len(gaps) > 0 {
		if _, err := fs.Stat(views); err == nil {
			if err := kv.Distrust(fs, views, "the log was repaired"); err != nil {
				return fmt.Errorf("note that views are to be folded again: %w", err)
			}
		}
	}
	return commitlog.CloseGaps(dir, fs, gaps)
}

// Lost is a run of messages of one queue that a log has lost: the offsets [From, To).
type Lost struct {
	Topic string              `json:"topic"`
	Queue int32               `json:"queue"`
	From  message.QueueOffset `json:"from"`
	To    message.QueueOffset `json:"to"`
}

// String names the messages.
func (l Lost) String() string {
	if l.To == l.From+1 {
		return fmt.Sprintf("%s queue %d offset %d", l.Topic, l.Queue, l.From)
	}
	return fmt.Sprintf("%s queue %d offsets %d to %d", l.Topic, l.Queue, l.From, l.To-1)
}

// DescribeLost names messages in one line.
func DescribeLost(list []Lost) string {
	if len(list) == 0 {
		return "no message that can be told"
	}
	words := make([]string, 0, len(list))
	for _, l := range list {
		words = append(words, l.String())
	}
	return strings.Join(words, ", ")
}

// A Losses determines which messages are missing from a log with gaps. The caller passes it the whole log in order: the intact entries, and
// the remains of the others. Offsets are consecutive, so losses between two messages of a queue are certain. Losses before a queue's first
// or after its last message are inferred from the damaged bytes.
type Losses struct {
	topics     map[string]map[int32]*follow
	begins     bool // the log has its first entry, so that each queue begins at 0
	gaps       [][]Lost
	maxMissing message.QueueOffset // more messages than fit in the gaps; a bound for damaged offsets
	blank      int                 // bytes of the gaps in which no record can be told
	record     message.Record
	records    packed.Reader
	saved      []commitlog.Span // the messages in the newest gap that count, as far as they are still to come
}

// follow is how far a queue has come.
type follow struct {
	next   message.QueueOffset // -1: nothing was seen yet
	claims []claim             // since the last message that is whole
	gap    int                 // the first gap that its next message may be missing in
}

// claim is a message that damaged bytes appear to have contained.
type claim struct {
	gap    int
	offset message.QueueOffset
}

// NewLosses begins with a log of which the first entry that is left is at a position.
func NewLosses(start message.Position) *Losses {
	return &Losses{topics: map[string]map[int32]*follow{}, begins: start == 0}
}

func (l *Losses) queue(topic []byte, id int32) *follow {
	queues := l.topics[string(topic)]
	if queues == nil {
		queues = map[int32]*follow{}
		l.topics[string(topic)] = queues
	}
	q := queues[id]
	if q == nil {
		q = &follow{next: -1}
		if l.begins {
			q.next = 0
		}
		queues[id] = q
	}
	return q
}

// Entry takes the next entry. One that stands for an entry that was lost earlier is a gap, too.
func (l *Losses) Entry(f *commitlog.Frame) {
	if f.Flags&commitlog.FlagLost != 0 {
		l.Gap()
		for at := range f.Saved() {
			l.saved = append(l.saved, at)
		}
		l.Remains(f.Payload, f.Position+commitlog.HeaderSize, 0, len(f.Payload))
		return
	}
	if f.Kind != commitlog.KindMessages {
		return
	}
	l.records.Reset(f.Payload)
	for range f.Count {
		record, err := l.records.Next()
		if err == nil {
			_, err = l.record.ParseIndexed(record)
		}
		if err != nil {
			return // the entry is as it was written
		}
		l.whole(&l.record)
	}
	commands := entry.NewReader(l.records.Rest())
	for c, ok := commands.Next(); ok; c, ok = commands.Next() {
		if c.Kind != entry.KindDeleteTopic {
			continue
		}
		if d, err := c.Parse(); err == nil {
			l.deleted(d.(*entry.DeleteTopic).Name)
		}
	}
}

// found takes back that messages of a queue are missing from an offset on.
func (l *Losses) found(topic string, id int32, from message.QueueOffset) {
	for i := range l.gaps {
		l.gaps[i] = slices.DeleteFunc(l.gaps[i], func(m Lost) bool { return m.Topic == topic && m.Queue == id && m.From >= from })
		for k := range l.gaps[i] {
			if m := &l.gaps[i][k]; m.Topic == topic && m.Queue == id {
				m.To = min(m.To, from)
			}
		}
	}
}

// deleted forgets a topic: nobody misses its messages, and one of the same name begins anew.
func (l *Losses) deleted(topic string) {
	delete(l.topics, topic)
	for i := range l.gaps {
		l.gaps[i] = slices.DeleteFunc(l.gaps[i], func(m Lost) bool { return m.Topic == topic })
	}
}

// whole takes a record that is whole: what is between it and the one before in its queue is missing.
func (l *Losses) whole(r *message.Record) {
	q := l.queue(r.Topic, r.QueueID)
	switch {
	case len(l.gaps) > 0 && r.QueueOffset < q.next: // the queue was recreated, or the message before this one counted for nothing
		l.found(string(r.Topic), r.QueueID, r.QueueOffset)
	case len(l.gaps) > q.gap && r.QueueOffset > q.next:
		l.miss(q, string(r.Topic), r.QueueID, r.QueueOffset)
	}
	q.next, q.claims, q.gap = r.QueueOffset+1, nil, len(l.gaps)
}

// miss records that a queue's messages before an offset are missing. Each is assigned to the gap that appears to have contained it, or else
// to the last gap.
func (l *Losses) miss(q *follow, topic string, id int32, to message.QueueOffset) {
	from := q.next
	claims := slices.DeleteFunc(q.claims, func(c claim) bool { return c.offset < max(from, to-l.maxMissing) || c.offset >= to })
	if from < 0 { // nobody knows where the queue began
		if len(claims) == 0 {
			return
		}
		from = slices.MinFunc(claims, func(a, b claim) int { return cmp.Compare(a.offset, b.offset) }).offset
	}
	for gap := q.gap; gap < len(l.gaps) && from < to; gap++ {
		end := from
		for _, c := range claims {
			if c.gap == gap {
				end = max(end, c.offset+1)
			}
		}
		if gap == len(l.gaps)-1 {
			end = to
		}
		if end > from {
			l.gaps[gap] = append(l.gaps[gap], Lost{Topic: topic, Queue: id, From: from, To: end})
			from = end
		}
	}
}

// Gap says that entries are missing here, and returns the number of the gap.
func (l *Losses) Gap() int {
	l.gaps, l.saved = append(l.gaps, nil), nil
	return len(l.gaps) - 1
}

// Remains looks for messages that began in b[from:to]. b lies at a position, and that part of it in the newest gap.
func (l *Losses) Remains(b []byte, at message.Position, from, to int) {
	l.maxMissing += 1 + message.QueueOffset((to-from)/packed.MinBytes)
	l.blank += to - from
	for r := range packed.Remnants(b, at, from, to) {
		l.blank -= int(min(r.End(), at+message.Position(to)) - r.Position)
		q := l.queue(r.Topic, r.QueueID)
		if len(l.saved) == 0 || l.saved[0].From != r.Position {
			q.claims = append(q.claims, claim{gap: len(l.gaps) - 1, offset: r.QueueOffset})
			continue
		}
		l.saved = l.saved[1:]
		if step := r.QueueOffset - q.next; q.next < 0 || step >= 0 && step < l.maxMissing { // else its offset says nothing of others
			l.whole(&r.Record)
			q.gap-- // which goes on behind it
		}
	}
}

// settle tells of the queues of a topic behind whose last message a gap lies.
func (l *Losses) settle(topic string) {
	for id, q := range l.topics[topic] {
		if id < 0 || id >= 1<<16 || strings.ContainsFunc(topic, func(r rune) bool { return r <= ' ' || r > '~' }) {
			continue // its name is what was damaged
		}
		to, most := message.QueueOffset(0), message.QueueOffset(len(q.claims)+l.blank/packed.MinBytes) // no record is smaller
		for _, c := range q.claims {
			if q.next < 0 || c.offset < q.next+most {
				to = max(to, c.offset+1)
			}
		}
		if len(l.gaps) > q.gap && to > q.next {
			l.miss(q, topic, id, to)
		}
	}
}

// Missing lists, for each gap, the messages that are missing there. Nothing may be added afterwards.
func (l *Losses) Missing() [][]Lost {
	for topic := range l.topics {
		l.settle(topic)
	}
	l.topics = nil
	for _, lost := range l.gaps {
		slices.SortFunc(lost, func(a, b Lost) int {
			return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.From, b.From))
		})
	}
	return l.gaps
}

// LostIn finds out which messages each gap of the log in a directory has cost. fs is vfs.Default when nil; progress is told the share that is done.
func LostIn(fs vfs.FS, dir string, gaps []commitlog.Gap, progress func(done float64)) ([][]Lost, error) {
	return lostFrom(0, fs, dir, gaps, progress)
}

// tellLost names the messages that the gaps have cost which the start has closed.
func (s *Shard) tellLost(gaps []commitlog.Gap) {
	if !slices.ContainsFunc(gaps, func(g commitlog.Gap) bool { return g.Missing() > 0 }) {
		return
	}
	lost, err := lostFrom(max(0, gaps[0].From-damageContextBytes), s.opts.FS, s.logDir(), gaps, func(float64) {})
	if err != nil {
		s.opts.Log.Warn("what is around a damaged part of the log could not be read", "position", int64(gaps[0].From), "error", err)
		return
	}
	for i, g := range gaps {
		if g.Missing() > 0 {
			s.opts.Log.Error("of the damaged entries, the whole messages are saved", "position", int64(g.From), "saved", len(g.Saved), "lost", DescribeLost(lost[i]))
		}
	}
}

// lostFrom is LostIn by what the log says from a position on.
func lostFrom(from message.Position, fs vfs.FS, dir string, gaps []commitlog.Gap, progress func(done float64)) ([][]Lost, error) {
	if len(gaps) == 0 {
		return nil, nil
	}
	var losses *Losses
	numbers := slices.Repeat([]int{-1}, len(gaps)) // among all that the log has ever lost
	next, end := 0, gaps[len(gaps)-1].To
	err := commitlog.Walk(dir, fs, from, func(_ string, f commitlog.Frame) error {
		if losses == nil {
			losses = NewLosses(min(f.Position, gaps[0].From))
		}
		for ; next < len(gaps) && gaps[next].To <= f.Position; next++ {
			g := &gaps[next]
			if g.Mended {
				losses.Entry(&commitlog.Frame{Header: g.After, Payload: g.Payload})
			}
			if g.Missing() == 0 {
				continue
			}
			numbers[next] = losses.Gap()
			losses.saved = g.Saved
			if err := g.Remains(dir, fs, losses.Remains); err != nil {
				return err
			}
		}
		if next == len(gaps) || f.Position < gaps[next].From {
			losses.Entry(&f)
		}
		progress(float64(f.Position) / float64(max(end, f.Position, 1)))
		return nil
	})
	lost := make([][]Lost, len(gaps))
	if err != nil || losses == nil {
		return lost, err
	}
	missing := losses.Missing()
	for i, n := range numbers {
		lost[i] = []Lost{}
		if n >= 0 && len(missing[n]) > 0 {
			lost[i] = missing[n]
		}
	}
	return lost, nil
}
