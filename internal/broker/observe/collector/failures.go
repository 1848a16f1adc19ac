package collector

import (
	"context"
	"strings"

	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// maxProperty bounds what is kept of a dead letter's properties, in bytes.
const maxProperty = 255

// cachedDeadLetter caches a topic's newest unhandled dead letter, with the counts for which the cached value is valid.
type cachedDeadLetter struct {
	in, inBytes, unhandled int64
	letter                 sample.DeadLetter
}

// readFailures counts retries and dead letters by their topics. That covers every way in which they come about, and outlasts a restart.
func (c *census) readFailures(r *sample.Reading) {
	known := c.dead
	c.dead = map[string]cachedDeadLetter{}
	for i := range r.Topics {
		t := &r.Topics[i]
		if name, ok := message.GroupOfRetryTopic(t.Name); ok && t.In > 0 {
			if g := groupOfRetryTopic(r, name); g != nil {
				g.Retries += t.In
			}
		}
		name, ok := strings.CutPrefix(t.Name, message.DLQPrefix)
		if !ok {
			continue
		}
		g, d := r.Group(name), known[t.Name]
		binding, ofBinding := letters.BindingOf(name)
		if g == nil && !ofBinding {
			continue
		}
		unhandled := t.Stored
		set, err := c.Letters.Read(name)
		if err == nil { // else all count as new
			unhandled = set.Counts().New
		}
		if g == nil {
			r.Bindings = append(r.Bindings, sample.Binding{Name: binding, DeadLetters: unhandled})
			continue
		}
		g.DeadLetters, g.Died = unhandled, t.In
		if (d.in != t.In || d.inBytes != t.InBytes || d.unhandled != g.DeadLetters) && g.DeadLetters > 0 && c.ages.mayRead() {
			if letter := c.newest(t.Name, set); letter.Stored != 0 {
				d = cachedDeadLetter{t.In, t.InBytes, g.DeadLetters, letter}
			}
		}
		if d.letter.Stored != 0 && g.DeadLetters > 0 {
			d.letter.Age = c.ages.since(d.letter.Stored)
			g.LastDead, c.dead[t.Name] = &d.letter, d
		}
	}
	r.Bindings = sample.SumBindings(r.Bindings)
}

// groupOfRetryTopic finds the group of a retry topic, whose name goes on with "+topic" or "_topic" if the group pops.
func groupOfRetryTopic(r *sample.Reading, name string) *sample.Group {
	name, _, _ = strings.Cut(name, "+")
	for end := len(name); end > 0; end = strings.LastIndexByte(name[:end], '_') {
		if g := r.Group(name[:end]); g != nil {
			return g
		}
	}
	return nil
}

// newest reads the last new letter of a dead-letter topic; the zero value if it cannot.
func (c *census) newest(topic string, set letters.Set) (d sample.DeadLetter) {
	for id := range set {
		q := &set[id]
		last, ok := q.Last(letters.New)
		if !ok {
			continue
		}
		found, err := c.Store.RawEntries(q.Queue, last, make([]queue.Entry, 1))
		if err != nil || len(found) == 0 {
			continue
		}
		rec, err := c.Store.Record(found[0])
		if err != nil || rec.StoreTime < d.Stored {
			continue
		}
		property := func(name string) string {
			v, _ := message.Property(rec.Properties, name)
			return string(v[:min(len(v), maxProperty)])
		}
		d = sample.DeadLetter{
			Stored: rec.StoreTime, Burst: 1, Topic: property(message.PropertyRetryTopic), Reason: property(message.PropertyDLQReason),
			Attempts: property(message.PropertyDLQAttempts), Client: property(message.PropertyDLQClient),
		}
		if first, err := c.Store.SearchOffset(context.Background(), topic, int32(id), d.Stored-sample.Recent.Milliseconds(), false); err == nil {
			var recent int64
			for from, until := range q.From(first, letters.New) {
				recent += int64(until - from)
			}
			d.Burst = max(recent, 1)
		}
	}
	return d
}
