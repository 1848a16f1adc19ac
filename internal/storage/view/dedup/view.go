package dedup

import (
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// View has the windows of all topics that have one. It is guarded by the shard's state lock.
type View struct {
	store   *kv.Store
	windows map[string]*Window
	nextID  uint64
	epoch   uint64 // changes with the set of windows; not kept
	start   message.Position
	age     Age // may be nil

	changed map[string]struct{} // topics whose row is to be written
	dropped []uint64            // windows whose blocks are to be removed

	// Only the log writer uses these.
	alike   []Alike
	touched uint32 // keeps the loads of index.touch from being optimized away
}

// New returns a view without windows.
func New() *View {
	return &View{windows: map[string]*Window{}, nextID: 1, epoch: 1, changed: map[string]struct{}{}}
}

// Of is the window of a topic; nil when it has none. The name may alias anything.
func (v *View) Of(topic []byte) *Window { return v.windows[string(topic)] }

// Epoch changes when a topic gets a window or loses one. It is for shard.Batch.Epoch.
func (v *View) Epoch() uint64 { return v.epoch }

// Usage returns the totals of all windows: messages, bytes of memory, and capacity in messages.
func (v *View) Usage() (messages, bytes, limit int) {
	for _, w := range v.windows {
		messages += w.Len()
		bytes += w.bytes()
		limit += w.settings.Count
	}
	return messages, bytes, limit
}

// Commands implements shard.CommandView.
func (v *View) Commands() []entry.Kind {
	return []entry.Kind{entry.KindPutTopic, entry.KindDeleteTopic, entry.KindDropLog}
}

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(at shard.At, c entry.Raw) error {
	switch c.Kind {
	case entry.KindPutTopic:
		var p entry.PutTopic
		if err := p.ParseBody(c.Body); err != nil {
			return err
		}
		s, err := ParseSettings(p.Topic.Attributes)
		if err != nil { // written by a version that knows more: such a topic has no window
			s = Settings{}
		}
		v.set(p.Topic.Name, s)
	case entry.KindDeleteTopic:
		var d entry.DeleteTopic
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		v.set(d.Name, Settings{})
	case entry.KindDropLog:
		var d entry.DropLog
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		v.start = max(v.start, d.Before)
		for topic, w := range v.windows {
			w.start = v.start
			if before := w.first; w.forget(w.timeAt(at.Time), dropStep) != before {
				v.changed[topic] = struct{}{}
			}
		}
	}
	return nil
}

// dropStep is how many messages a window forgets at once when the log is cut.
const dropStep = 4096

// set gives a topic the window that it is to have. One with another property is another window.
func (v *View) set(topic string, s Settings) {
	w := v.windows[topic]
	if w == nil && !s.On || w != nil && w.settings == s {
		return
	}
	v.changed[topic] = struct{}{}
	if w != nil && s.On && w.settings.Property == s.Property {
		w.settings = s
		w.reindex()
		return
	}
	if w != nil {
		v.dropped = append(v.dropped, w.id)
		w.first, w.blocks = w.end, nil // nothing is found in it any more
		delete(v.windows, topic)
	}
	if s.On {
		w = &Window{view: v, topic: topic, id: v.nextID, settings: s, start: v.start}
		w.reindex()
		v.windows[topic] = w
		v.nextID++
	}
	v.epoch++
}

// Watches implements shard.Watcher.
func (v *View) Watches(topic []byte) bool {
	return len(v.windows) > 0 && (v.windows[string(topic)] != nil || parks(topic))
}

// FoldRecord implements shard.RecordView.
func (v *View) FoldRecord(at shard.At, r *shard.Record) (bool, error) {
	if w, hash := v.windowOf(&r.Record); w != nil {
		w.append(hash, at, -1)
	}
	return true, nil
}

// windowOf is the window that a record counts in, or nil, and the hash of its key.
func (v *View) windowOf(r *message.Record) (*Window, uint64) {
	if !v.Watches(r.Topic) {
		return nil, 0
	}
	o := originOf(r)
	w := v.windows[string(o.topic)]
	if w == nil || !o.counts(r) {
		return nil, 0
	}
	key, _ := message.Property(r.Properties, w.settings.Property)
	if len(key) == 0 {
		return nil, 0
	}
	return w, Hash(key)
}
