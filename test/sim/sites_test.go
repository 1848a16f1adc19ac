package sim

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
)

// regionDistance is half the round trip between regions.
const regionDistance = 25 * time.Millisecond

func threeZones(w *world) {
	w.size, w.wanted, w.sites = 6, 4, []string{"/a", "/a", "/b", "/b", "/c", "/c"}
}

func twoRegions(w *world) {
	w.size, w.wanted, w.sites = 6, min(w.wanted, 3), []string{"east/a", "east/b", "east/c", "west/a", "west/b", "west/c"}
}

// assignSites makes the region of the first node the active one.
func (w *world) assignSites() {
	for i, site := range w.sites {
		m := w.nodes[i]
		m.region, m.zone, _ = strings.Cut(site, "/")
		m.learner = m.region != w.nodes[0].region
	}
	if w.sites != nil {
		for _, l := range w.across(func(m *machine) bool { return m.learner }) {
			l.distance = regionDistance
		}
	}
}

// across lists the links between some nodes and the others.
func (w *world) across(inside func(*machine) bool) (links []*link) {
	for _, m := range w.nodes {
		for _, o := range w.nodes {
			if inside(m) != inside(o) {
				links = append(links, w.link(m, o))
			}
		}
	}
	return links
}

func notReady(n health.NodeStatus) bool {
	if n.Standby || n.Spare {
		return !n.Up || n.CatchingUp || n.Role != "learner"
	}
	return !n.InSync()
}

// awaitStatus waits until a node sees the cluster in some state.
func (w *world) awaitStatus(m *machine, state string, is func(health.Status) bool) {
	w.await(patience, func() error {
		s, err := w.operator(m).Status(context.Background())
		return unless(err == nil && is(s), "the cluster is not %s: %+v, %v", state, s, err)
	})
}

func (w *world) playLostZones() {
	for i, zone := range []string{"a", "b", "c"} {
		other := w.nodes[(2*i+2)%len(w.nodes)]
		mayFail := func(count int) func(health.Status) bool {
			return func(s health.Status) bool {
				return len(slices.DeleteFunc(s.Zones, func(z health.ZoneStatus) bool { return !z.MayFail })) == count
			}
		}
		w.awaitStatus(other, "safe from the loss of any zone", mayFail(3))
		w.logf("FAULT zone %s is cut off", zone)
		w.cutFor(w.across(func(m *machine) bool { return m.zone == zone }), func() {
			sleep(2 * serviceLimit)
			for _, shard := range w.shards { // probes follow the routes; other clients may keep to a node of that zone
				if time.Since(w.services[shard].lastAck()) > serviceLimit {
					w.violate("service", "%s accepts no send without zone %s", shard, zone)
				}
			}
			w.awaitStatus(other, "dependent on both other zones", mayFail(1))
		})
		w.logf("OVER")
		w.recover()
	}
}

func (w *world) playSwitchover() {
	w.logf("FAULT the standby is cut off")
	w.cutFor(w.across(func(m *machine) bool { return m.region == "west" }), func() {
		sleep(2 * serviceLimit)
		w.awaitStatus(w.nodes[0], "ahead of its standby", func(s health.Status) bool {
			return len(s.Standby) == 1 && s.Standby[0].Ready == 0 && s.Standby[0].LagSeconds > serviceLimit.Seconds()
		})
		if _, err := w.operator(w.nodes[0]).Switchover(context.Background(), "west", false); err == nil {
			w.violate("switchover", "it is not refused while the standby is cut off")
		}
	})
	w.logf("OVER")
	for _, region := range []string{"west", "east"} {
		w.recover()
		w.voters = nil
		w.operate(func(ctx context.Context, o operator.Client) (string, error) { return o.Switchover(ctx, region, false) })
		w.recover()
		for shard, voters := range w.voters {
			if len(voters) != 3 || slices.ContainsFunc(voters, func(address string) bool { return w.node(address).region != region }) {
				w.violate("switchover", "%s is to be in %s, and has the voters %v", shard, region, voters)
			}
		}
		sleep(2 * serviceLimit)
	}
}
