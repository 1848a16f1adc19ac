package shards

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

// forwardTime is how long the port of a shard that has left the node stays open. It outlasts the routes that name the port.
const forwardTime = 2 * time.Minute

// needsPort reports whether a shard has to have a port on this node.
func (h *Host) needsPort(l placement.Layout, s *placement.Shard) bool {
	node := h.opts.Node
	return !l.Sparse() || node.Keeps(l, s) || node.Founds(s) || node.ShardRecord(s.Name).Held
}

// addUnits opens the ports that are missing, adds new shards to the routes, and reports whether all is done.
func (h *Host) addUnits() (done bool) {
	h.adding.Lock()
	defer h.adding.Unlock()
	l, open := Layout(h.opts.Control), h.unitNames()
	// Opening ports waits for the disk, so a joining node first routes to the shards that run elsewhere.
	h.route(slices.DeleteFunc(l.Names(), func(name string) bool { return h.opts.Node.Endpoint(name).Port == 0 }))
	defer h.route(l.Names())
	for i := 1; i < len(l.Shards); i++ {
		s := &l.Shards[i]
		if !slices.Contains(open, s.Name) && (h.needsPort(l, s) || h.opts.Node.ShardRecord(s.Name).Port != 0) {
			p, err := h.openPort(s.Name, l.PortOffset(i))
			if err != nil {
				h.recordFailure(s.Name, fmt.Errorf("open its port: %w", err))
				return false
			}
			h.opts.Node.RecordFailure(s.Name, nil)
			h.units.Store(new(append(slices.Clone(h.all()), &unit{Host: h, name: s.Name, port: p, log: h.opts.Log.With("shard", s.Name)})))
		}
	}
	return true
}

// route adds shards to the routes, also those without a port here: a shorter list would send order keys to other queues.
// REQUIRES: adding, once the host is shared.
func (h *Host) route(names []string) {
	routed := map[string]bool{}
	maps.Copy(routed, *h.routed.Load())
	for _, name := range names {
		if name != h.opts.Router.Control() && !routed[name] {
			routed[name] = true
			h.opts.Added(name)
		}
	}
	h.setRouted(routed)
}

// unroute takes the shards that a layout lacks out of the routes.
func (h *Host) unroute(l placement.Layout) {
	h.adding.Lock()
	defer h.adding.Unlock()
	routed := maps.Clone(*h.routed.Load())
	for name := range l.Dropped {
		if routed[name] && Layout(h.opts.Control).Find(name) == nil {
			delete(routed, name)
			h.opts.Dropped(name)
		}
	}
	h.setRouted(routed)
}

func (h *Host) setRouted(routed map[string]bool) {
	h.routed.Store(&routed)
	h.routedNames.Store(new(h.Names()))
}

// RoutedNames is [Host.Names] as of the last change of the routes. It takes no lock, so the caller may have a shard's state lock.
func (h *Host) RoutedNames() []string { return *h.routedNames.Load() }

// closeUnusedPorts closes the ports that have not been needed for forwardTime, and reports whether more will follow. It is for Run.
func (h *Host) closeUnusedPorts() (more bool) {
	l, node := Layout(h.opts.Control), h.opts.Node
	for _, u := range h.all() {
		switch s := l.Find(u.name); {
		case s == nil || !l.Sparse() || node.Keeps(l, s):
			u.unused = time.Time{}
			continue
		case h.needsPort(l, s) || u.unused.IsZero():
			u.unused = time.Now()
		case time.Since(u.unused) >= forwardTime:
			h.closeUnit(u.name)
			recorded := node.ShardRecord(u.name)
			recorded.Port, recorded.Advertise = 0, ""
			if err := node.SaveShardRecord(u.name, recorded); err != nil { // the port is opened again
				u.log.Warn("the closing of the shard's port cannot be saved; it is tried again", "error", err)
			}
			node.RecordFailure(u.name, nil)
		}
		more = true
	}
	return more
}

// shardNames is the result of [Host.Names], with what it was made of.
type shardNames struct {
	list   []string
	layout *cachedLayout
	routed *map[string]bool
}

// Names lists the shards, the control shard first. A dropped shard leaves the list at once, although closing its replica may take a while.
// The list must not be changed.
func (h *Host) Names() []string {
	layout, routed, last := h.layout.current(h.opts.Control), h.routed.Load(), h.names.Load()
	if last == nil || last.layout != layout || last.routed != routed {
		others := slices.DeleteFunc(layout.Names(), func(name string) bool { return !(*routed)[name] })
		last = &shardNames{slices.Clip(slices.Insert(others, 0, h.opts.Router.Control())), layout, routed}
		h.names.Store(last)
	}
	return last.list
}

// Endpoint returns where routes send the clients of a shard. While all its nodes are down that is its usual port on this node, where
// nothing listens.
func (h *Host) Endpoint(shard string) cluster.Endpoint {
	e := h.opts.Node.Endpoint(shard)
	if e.Port == 0 {
		l := h.layout.Get(h.opts.Control)
		e.Port = h.opts.Settings.BrokerPort + l.PortOffset(max(slices.Index(l.Names(), shard), 0))
	}
	return e
}
