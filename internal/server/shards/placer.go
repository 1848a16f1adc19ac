package shards

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

// placer implements [registry.Placer].
type placer struct{ h *Host }

func (p placer) Narrow() bool {
	l := p.h.layout.Get(p.h.opts.Control)
	return l.ReservesControl() || l.ScaleOut && len(l.Shards) > placement.WideShards
}

func (p placer) Open() (shards []string, width int) {
	layout, c, last := p.h.layout.current(p.h.opts.Control), p.h.opts.Control.Config(), p.h.open.Load()
	if last == nil || last.layout != layout || last.config != c {
		last = &openShards{takingTopics(layout.Layout, c), layout, c}
		p.h.open.Store(last)
	}
	if len(layout.Shards) <= placement.WideShards {
		return last.list, len(last.list)
	}
	return last.list, min(c.TopicShards, len(last.list))
}

// openShards is the result of Open, with what it was made of.
type openShards struct {
	list   []string
	layout *cachedLayout
	config *config.Config
}

// takingTopics lists the shards that get new topics. It leaves out those that take no sends, unless that is all.
func takingTopics(l placement.Layout, c *config.Config) (open []string) {
	l = l.Grow(c.Name, 1)
	shards := l.Shards
	if l.ReservesControl() {
		shards = shards[1:]
	}
	for _, s := range shards {
		if own := c.SettingsOf(s.Name); !s.Removal.Begun() && own.WriteBlock == nil && own.Permission&config.PermWrite != 0 {
			open = append(open, s.Name)
		}
	}
	if len(open) == 0 {
		return placement.Layout{Shards: shards}.Names()
	}
	return open
}

func (p placer) Choose(among []string, count int) []string {
	led := slices.DeleteFunc(slices.Clone(among), func(shard string) bool { return p.h.opts.Router.Leader(shard).ID == 0 })
	if len(led) >= count {
		among = led
	}
	return p.h.opts.Node.ChooseShards(among, count)
}

func (p placer) Expect(shards []string) { p.h.opts.Node.ExpectTopic(shards) }
