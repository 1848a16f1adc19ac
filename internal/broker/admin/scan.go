package admin

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/metaqio/metaq/internal/base/waiters"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Limits of a scan.
const (
	scanBytes = 32 << 20 // bytes of records to read; at least one record is always read
	scanBlock = 64       // index entries that are read at a time
	scanBack  = 1 << 20  // offsets that a backward scan covers in a queue, because compaction leaves gaps
)

// Scan requests the messages of a topic in log order, so that a single position describes the progress in all queues.
type Scan struct {
	Topic                   string
	Queues                  []int32             // none: all
	From, Until             message.Position    // Until is excluded
	FromOffset, UntilOffset message.QueueOffset // the same in each queue
	FromTime                int64               // ms
	Backward                bool                // from the newest; only Queues and UntilOffset count
	Filter                  filter.Filter
	State                   letters.State // unless empty, only the dead letters that have it in Letters; others cost nothing
	Letters                 letters.Set
	Max                     int           // messages that are examined
	Wait                    time.Duration // how long to wait for a message if there is none
}

// Scanned is the progress of a scan.
type Scanned struct {
	Next     message.Position // the From of the next scan
	More     bool
	Examined int
}

// Scan calls visit with each message that passes the filter, until visit returns false. It skips lost messages, and stays within the disk
// read budget.
func (a *Admin) Scan(ctx context.Context, s *Scan, visit func(*message.Record) bool) (Scanned, error) {
	st := a.f.Store
	res := Scanned{Next: max(s.From, st.Shard.Applied())}
	entries, err := a.awaitEntries(ctx, s)
	if err == nil && a.caller.Key != "" { // after the wait
		err = st.Admit(&a.caller.Identity, admission.Browse, admission.Topic.Named(s.Topic))
	}
	if err != nil || len(entries) == 0 {
		return res, err
	}
	permit, err := st.ServerPermit(ctx)
	if err != nil {
		return res, err
	}
	defer permit.Release()
	read, goOn := 0, true
	for _, e := range entries {
		if !goOn || res.Examined == s.Max || read >= scanBytes {
			res.Next, res.More = e.Position, true
			break
		}
		res.Examined, res.Next = res.Examined+1, max(res.Next, e.Position+1)
		if !s.Filter.MatchTag(e.Tag) {
			continue
		}
		rec, err := st.Record(e)
		if store.IsGone(err) {
			continue
		}
		if err := cmp.Or(err, permit.Pace(ctx)); err != nil {
			return res, err
		}
		read += int(e.Size)
		deleted, err := a.f.Search.OutlivesItsMessage(&rec)
		if err != nil {
			return res, err
		}
		goOn = deleted || !s.Filter.MatchProperties(rec.Properties) || visit(&rec)
	}
	return res, nil
}

// awaitEntries is scanEntries, after a wait if there are none.
func (a *Admin) awaitEntries(ctx context.Context, s *Scan) ([]queue.Entry, error) {
	arrived := make(chan struct{}, 1)
	if s.Wait > 0 {
		defer a.watchTopic(s.Topic, arrived)()
	}
	if entries, err := a.scanEntries(ctx, s); err != nil || len(entries) > 0 || s.Wait <= 0 {
		return entries, err
	}
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-time.After(s.Wait):
	case <-arrived:
	}
	return a.scanEntries(ctx, s)
}

// watchTopic signals the messages that arrive in a topic, until stop is called.
func (a *Admin) watchTopic(topic string, arrived chan<- struct{}) (stop func()) {
	notify := func() {
		select {
		case arrived <- struct{}{}:
		default:
		}
	}
	var parked []*waiters.Waiter
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	if t := a.f.Store.Queues.Topic([]byte(topic)); t != nil {
		for i, q := range t.Queues {
			parked = append(parked, &waiters.Waiter{Notify: notify})
			q.Waiters.Park(parked[i])
		}
	}
	return func() {
		for _, w := range parked {
			w.Leave()
		}
	}
}

// nearestEntries collects the index entries that come first in the direction of a scan.
type nearestEntries struct {
	entries  []queue.Entry
	n        int
	backward bool
}

// add adds a block of consecutive entries, and reports whether the queue's next block may also be needed.
func (k *nearestEntries) add(block []queue.Entry) bool {
	wanted := true
	for _, e := range block {
		switch {
		case e.Size == 0: // aborted, or lost and without a position
		case len(k.entries) >= k.n && k.compare(e, k.entries[k.n-1]) > 0:
			wanted = false
		default:
			if k.entries = append(k.entries, e); len(k.entries)%k.n == 0 {
				k.trim()
			}
		}
	}
	return wanted
}

func (k *nearestEntries) compare(x, y queue.Entry) int {
	if k.backward {
		x, y = y, x
	}
	return cmp.Compare(x.Position, y.Position)
}

func (k *nearestEntries) trim() []queue.Entry {
	slices.SortFunc(k.entries, k.compare)
	k.entries = k.entries[:min(len(k.entries), k.n)]
	return k.entries
}

// scanEntries returns the index entries that a scan examines, plus one more entry.
func (a *Admin) scanEntries(ctx context.Context, s *Scan) ([]queue.Entry, error) {
	bounds := a.Bounds(s.Topic) // of one moment, or a position would not tell what was seen
	if len(bounds) == 0 {
		return nil, refusal.Missing(refusal.TopicNotFound, "there is no topic %.255q", s.Topic)
	}
	found := nearestEntries{n: s.Max + 1, backward: s.Backward}
	for _, b := range bounds {
		if b.Min >= b.Max || len(s.Queues) > 0 && !slices.Contains(s.Queues, b.Queue) {
			continue
		}
		w, ok := a.f.Store.Window(s.Topic, b.Queue)
		w.High = min(w.High, b.Max, s.UntilOffset)
		if !ok {
			continue
		}
		gather := a.gatherForward
		if s.Backward {
			gather = a.gatherBackward
		}
		if err := cmp.Or(context.Cause(ctx), gather(&w, s, &found)); err != nil {
			return nil, err
		}
	}
	return found.trim(), nil
}

// spans yields the ranges of a queue that a scan wants, in its direction. Going forward, they begin at an offset.
func (s *Scan) spans(w *store.Window, at message.QueueOffset) iter.Seq2[message.QueueOffset, message.QueueOffset] {
	switch id := int(w.Queue.ID()); {
	case s.State == "":
		return func(yield func(from, until message.QueueOffset) bool) { yield(at, w.High) }
	case id >= len(s.Letters):
		return func(func(from, until message.QueueOffset) bool) {}
	case s.Backward:
		return s.Letters[id].Backward(s.State)
	default:
		return s.Letters[id].From(at, s.State)
	}
}

func (a *Admin) gatherBackward(w *store.Window, s *Scan, found *nearestEntries) error {
	var buffer [scanBlock]queue.Entry
	for from, until := range s.spans(w, w.Low) {
		from, until = max(from, w.Low), min(until, w.High)
		for end := until; end > max(from, until-scanBack); end -= scanBlock {
			block, err := a.readIndexRange(w, max(from, end-scanBlock), end, buffer[:min(scanBlock, end-from)])
			if err != nil || !found.add(block) {
				return err
			}
		}
	}
	return nil
}

// readIndexRange reads the index entries of the offset range [from, until), as many as fit into buffer.
func (a *Admin) readIndexRange(w *store.Window, from, until message.QueueOffset, buffer []queue.Entry) ([]queue.Entry, error) {
	n := 0
	for from < until && n < len(buffer) {
		some, err := a.f.Store.Entries(w.Queue, from, buffer[n:])
		if err != nil {
			return nil, err
		}
		if len(some) == 0 {
			break
		}
		n, from = n+len(some), some[len(some)-1].Offset+1
	}
	return slices.DeleteFunc(buffer[:n], func(e queue.Entry) bool { return e.Offset >= until }), nil
}

func (a *Admin) gatherForward(w *store.Window, s *Scan, found *nearestEntries) error {
	var buffer [scanBlock]queue.Entry
	for from, until := range s.spans(w, a.scanStart(w, s)) {
		for at, end := from, min(until, w.High); at < end; {
			block, err := a.readIndexRange(w, at, end, buffer[:min(scanBlock, end-at)])
			if err != nil {
				return err
			}
			if len(block) == 0 {
				break
			}
			last := block[len(block)-1]
			at = last.Offset + 1
			if !found.add(slices.DeleteFunc(block, func(e queue.Entry) bool { return e.Position < s.From || e.Position >= s.Until })) || last.Position >= s.Until {
				return nil
			}
		}
	}
	return nil
}

// CountRemaining counts the messages that a forward scan still has to examine. until is the scan's end time in ms, or 0 for none.
func (a *Admin) CountRemaining(ctx context.Context, s *Scan, until int64) (n int64, _ error) {
	for _, b := range a.Bounds(s.Topic) {
		w, ok := a.f.Store.Window(s.Topic, b.Queue)
		if !ok || len(s.Queues) > 0 && !slices.Contains(s.Queues, b.Queue) {
			continue
		}
		w.High = min(w.High, s.UntilOffset)
		if until > 0 {
			end, err := a.f.Store.SearchOffset(ctx, s.Topic, b.Queue, until, false)
			if err != nil {
				return 0, err
			}
			w.High = min(w.High, end)
		}
		if s.Until < math.MaxInt64 {
			end, err := w.Since(s.Until)
			if err != nil {
				return 0, err
			}
			w.High = end
		}
		from := a.scanStart(&w, s)
		n += int64(max(w.High-from, 0)) - w.Queue.Isolation().CountAborted(from, w.High)
	}
	return n, nil
}

// scanStart returns the offset at which a scan begins in a queue, or an earlier offset. It searches from the end, because readers that tail
// a topic are near the end.
func (a *Admin) scanStart(w *store.Window, s *Scan) message.QueueOffset {
	low := max(w.Low, s.FromOffset)
	if s.From == 0 && s.FromTime == 0 || low >= w.High {
		return low
	}
	high := w.High
	if s.FromTime > 0 {
		from, until := w.Around(s.FromTime)
		low, high = max(low, from), max(low, until)
	}
	reached := func(at message.QueueOffset) bool {
		if s.FromTime > 0 {
			return a.StoredAt(s.Topic, w.Queue.ID(), at) >= s.FromTime
		}
		e, err := a.f.Store.RawEntries(w.Queue, at, make([]queue.Entry, 1))
		return err != nil || len(e) == 0 || e[0].Size == 0 || e[0].Position >= s.From
	}
	back := message.QueueOffset(1)
	for high-back > low && reached(high-back) {
		back *= 8
	}
	low = max(low, high-back)
	return low + message.QueueOffset(sort.Search(int(high-low), func(i int) bool { return reached(low + message.QueueOffset(i)) }))
}
