package owner

import (
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// key names the queues of a topic, as a group consumes them.
type key struct{ group, topic string }

// View is the table of owners.
type View struct {
	owners map[key]map[int32]string // by queue; never empty
	dirty  map[key]struct{}
}

// New returns an empty view.
func New() *View { return &View{owners: map[key]map[int32]string{}, dirty: map[key]struct{}{}} }

// Each calls f with each queue that has an owner, in no particular order.
func (v *View) Each(f func(group, topic string, queue int32, client string)) {
	for k, queues := range v.owners {
		for q, client := range queues {
			f(k.group, k.topic, q, client)
		}
	}
}

// Commands implements shard.CommandView.
func (v *View) Commands() []entry.Kind {
	return []entry.Kind{entry.KindOwnQueues, entry.KindDeleteTopic, entry.KindDeleteGroup}
}

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(_ shard.At, c entry.Raw) error {
	switch c.Kind {
	case entry.KindOwnQueues:
		var o entry.OwnQueues
		if err := o.ParseBody(c.Body); err != nil {
			return err
		}
		v.own(&o)
	case entry.KindDeleteTopic:
		var d entry.DeleteTopic
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		v.remove(func(k key) bool { return k.topic == d.Name })
	case entry.KindDeleteGroup:
		var d entry.DeleteGroup
		if err := d.ParseBody(c.Body); err != nil {
			return err
		}
		v.remove(func(k key) bool { return k.group == d.Name })
	}
	return nil
}

func (v *View) own(o *entry.OwnQueues) {
	k := key{o.Group, o.Topic}
	queues := v.owners[k]
	if queues == nil {
		queues = map[int32]string{}
	}
	for _, q := range o.Queues {
		if o.Client == "" {
			delete(queues, q)
		} else {
			queues[q] = o.Client
		}
	}
	if len(queues) > 0 {
		v.owners[k] = queues
	} else {
		delete(v.owners, k)
	}
	v.dirty[k] = struct{}{}
}

func (v *View) remove(which func(key) bool) {
	for k := range v.owners {
		if which(k) {
			delete(v.owners, k)
			v.dirty[k] = struct{}{}
		}
	}
}
