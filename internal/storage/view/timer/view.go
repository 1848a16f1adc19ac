package timer

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// SortKey is the sort key of a delayed message in delivery order: the due time, then the log position.
type SortKey struct {
	Due      int64 // ms
	Position message.Position
}

// end sorts after every message.
var end = SortKey{Due: math.MaxInt64, Position: math.MaxInt64}

// Last reports whether p is the end of the delivery order, which no message can reach.
func (p SortKey) Last() bool { return p == end }

func (p SortKey) before(q SortKey) bool { return p.compare(q) < 0 }

func (p SortKey) compare(q SortKey) int {
	return cmp.Or(cmp.Compare(p.Due, q.Due), cmp.Compare(p.Position, q.Position))
}

// Parked is a message that waits for its time.
type Parked struct {
	SortKey
	Size int32
	// Delay is for how long it was to wait, in ms, if that is what it asked for; 0: it asked for a moment.
	Delay uint32
}

// View is what is pending.
type View struct {
	store *kv.Store
	n     int     // pending messages
	young changes // since the last checkpoint
	old   changes // of the checkpoint that is being written
	news  news
	woken bool // the agenda is to be woken; log writer only

	recalled []message.Position // of the latest recalls that were folded since the start
}

// maxRecalled bounds the recalls that are remembered for clients that repeat one.
const maxRecalled = 1 << 14

// RecalledLately reports whether the message that was parked at a position is known to be recalled.
func (v *View) RecalledLately(parked message.Position) bool {
	return slices.Contains(v.recalled, parked)
}

// news is what folding tells the agenda. The agenda changes it too, with the state lock held shared: it is the only reader
// that does.
type news struct {
	until  SortKey // the agenda wants to know what is to be delivered before
	parked []Parked
	wake   int64 // and to be woken for what is due before
}

// New returns an empty view.
func New() *View { return &View{} }

// Len is the number of pending messages.
func (v *View) Len() int { return v.n }

// Woken reports whether the agenda was to be woken since the last call. Only the log writer may call it.
func (v *View) Woken() bool {
	was := v.woken
	v.woken = false
	return was
}

// Commands implements shard.CommandView.
func (v *View) Commands() []entry.Kind { return []entry.Kind{entry.KindTimerDone} }

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(_ shard.At, c entry.Raw) error {
	var d entry.TimerDone
	if err := d.ParseBody(c.Body); err != nil {
		return err
	}
	v.young.done.add(SortKey{Due: d.Due, Position: d.Parked})
	v.n--
	if d.Outcome == entry.Recalled {
		v.recalled = append(v.recalled[max(len(v.recalled)+1-maxRecalled, 0):], d.Parked)
	}
	return nil
}

// Watches implements shard.Watcher.
func (v *View) Watches(topic []byte) bool {
	return string(topic) == message.TopicTimer || string(topic) == message.TopicSchedule
}

// FoldRecord implements shard.RecordView.
func (v *View) FoldRecord(at shard.At, r *shard.Record) (bool, error) {
	if !v.Watches(r.Topic) {
		return true, nil
	}
	due, relative, ok := dueOf(r.Properties)
	if !ok {
		return true, nil // not parked by us: there is no telling when it would be due
	}
	p := Parked{SortKey: SortKey{Due: due, Position: at.Position}, Size: at.Size}
	if delay := due - at.Time; (relative || string(r.Topic) == message.TopicSchedule) && delay > 0 && delay <= math.MaxUint32 {
		p.Delay = uint32(delay)
	}
	v.young.made.add(p)
	v.n++
	if p.before(v.news.until) {
		v.news.parked = append(v.news.parked, p)
		v.woken = v.woken || due < v.news.wake
	}
	return true, nil
}

// dueOf finds when a message is due, and whether that was told as a time from its sending on.
func dueOf(props []byte) (due int64, relative, ok bool) {
	text, ok := message.Property(props, message.PropertyTimerOutMs)
	if !ok {
		return 0, false, false
	}
	due, err := strconv.ParseInt(string(text), 10, 64)
	if bytes.Contains(props, delayNames) { // a quick look: most of what has it has it as a name
		_, inSeconds := message.Property(props, message.PropertyTimerDelaySec)
		_, inMs := message.Property(props, message.PropertyTimerDelayMs)
		relative = inSeconds || inMs
	}
	return due, relative, err == nil
}

// delayNames is what the names of both properties begin with that tell a time from the sending on.
var delayNames = []byte("TIMER_DELAY_")
