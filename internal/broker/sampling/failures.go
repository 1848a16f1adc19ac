package sampling

import (
	"context"
	"strings"

	"github.com/metaqio/metaq/internal/operations/sample"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// maxProperty bounds what is kept of a dead letter's properties, in bytes.
const maxProperty = 255

// dead is the newest dead letter of a topic that had got so much.
type dead struct {
	in, inBytes int64
	letter      sample.DeadLetter
}

// readFailures counts retries and dead letters by their topics. That covers every way in which they come about, and outlasts a restart.
func (c *census) readFailures(r *sample.Reading) {
	known := c.dead
	c.dead = map[string]dead{}
	for i := range r.Topics {
		t := &r.Topics[i]
		if name, ok := message.GroupOfRetryTopic(t.Name); ok && t.In > 0 {
			if g := retrying(r, name); g != nil {
				g.Retries += t.In
			}
		}
		name, ok := strings.CutPrefix(t.Name, message.DLQPrefix)
		if !ok {
			continue
		}
		g, d := r.Group(name), known[t.Name]
		if g == nil {
			continue
		}
		if g.DeadLetters, g.Died = t.Stored, t.In; (d.in != t.In || d.inBytes != t.InBytes) && c.ages.mayRead() {
			if letter := c.newest(t); letter.Stored != 0 {
				d = dead{t.In, t.InBytes, letter}
			}
		}
		if d.letter.Stored != 0 && t.Stored > 0 {
			d.letter.Age = c.ages.since(d.letter.Stored)
			g.LastDead, c.dead[t.Name] = &d.letter, d
		}
	}
}

// retrying finds the group of a retry topic, whose name goes on with "+topic" or "_topic" if the group pops.
func retrying(r *sample.Reading, name string) *sample.Group {
	name, _, _ = strings.Cut(name, "+")
	for end := len(name); end > 0; end = strings.LastIndexByte(name[:end], '_') {
		if g := r.Group(name[:end]); g != nil {
			return g
		}
	}
	return nil
}

// newest reads the last message of a dead-letter topic; the zero value if it cannot.
func (c *census) newest(t *sample.Topic) (d sample.DeadLetter) {
	for id := range int32(t.Queues) {
		w, ok := c.Store.Window(t.Name, id)
		if !ok || w.Low >= w.High {
			continue
		}
		found, err := c.Store.Entries(w.Queue, w.High-1, make([]queue.Entry, 1))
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
		if first, err := c.Store.SearchOffset(context.Background(), t.Name, id, d.Stored-sample.Recent.Milliseconds(), false); err == nil {
			d.Burst = max(int64(w.High-first), 1)
		}
	}
	return d
}
