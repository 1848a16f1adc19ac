package sim

import (
	"context"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/metaqio/metaq/message"
)

// The check that a shard with a connected majority and free disk space accepts sends from a client that follows the routes.

const (
	serviceLimit = 5 * time.Second
	probeTick    = 250 * time.Millisecond
	probePause   = time.Second     // after an acknowledged probe
	outageGap    = 3 * time.Second // without an acknowledged probe, after which a shard counts as down
	diskStopUse  = 90              // the setting's default
)

// probe is an acknowledged message that measures availability.
type probe struct {
	body     []byte
	position int64
	acked    time.Time
}

// service is what the probes have found out about a shard.
type service struct {
	probes  []probe   // since its last outage
	excused time.Time // when it last had no majority, or the faults changed
	failure error     // of the last probe that failed
}

func (s *service) lastAck() time.Time {
	if len(s.probes) == 0 {
		return time.Time{}
	}
	return s.probes[len(s.probes)-1].acked
}

// watchService probes all shards. Probes overlap, so one that waits for a frozen node does not delay the next.
func (w *world) watchService() {
	var route map[string]string
	var before connectivity
	for n := 0; !w.quiet; sleep(probeTick) {
		var due []string
		now := w.connectivity()
		for _, shard := range w.shards {
			s := w.services[shard]
			if now != before || !w.hasMajority(now, shard) || !w.hasMajority(now, w.shards[0]) { // routes need the control shard
				s.excused = time.Now()
			}
			if min(time.Since(s.excused), time.Since(s.lastAck())) > serviceLimit {
				w.violate("service", "%s has a connected majority and free space, but accepts no send for %s: %v", shard, serviceLimit, s.failure)
				s.excused = time.Now().Add(time.Minute)
			}
			if time.Since(s.lastAck()) > probePause {
				due = append(due, shard)
			}
		}
		before = now
		if due == nil {
			continue
		}
		n++
		go func(n int) {
			ctx, cancel := context.WithTimeout(context.Background(), probeTick)
			defer cancel()
			if fresh, err := w.routeAt(ctx, w.nodes[n%len(w.nodes)], floodTopic); err == nil {
				route = fresh
			}
			for _, shard := range due {
				go w.sendProbe(shard, route[shard], n)
			}
		}(n)
	}
}

func (w *world) sendProbe(shard, address string, n int) {
	s, m := w.services[shard], &send{id: n, size: 16, queue: &queue{topic: floodTopic, id: 1}}
	a, err := w.askAt(context.Background(), address, m.command(0))
	if err != nil {
		s.failure = fmt.Errorf("the route names %q: %w", address, err)
		return
	}
	_, position, err := message.ParseOffsetID(field(a, "msgId"))
	check(err)
	if time.Since(s.lastAck()) > outageGap {
		s.probes = nil
	}
	s.probes = append(s.probes, probe{m.body(), int64(position), time.Now()})
	w.Checked["service"]++
}

// maxNodes is the size of the largest cluster.
const maxNodes = 6

// connectivity has, for each node of [world.nodes] that works, a bit for itself and for each working node that it reaches in both directions.
// It is zero while a link or disk is slow or unreliable: no time limit holds then.
type connectivity [maxNodes]uint8

func (w *world) connectivity() (c connectivity) {
	for _, m := range w.nodes {
		if m.failing > 0 {
			m.recovered, m.firstReady = false, time.Time{}
		}
	}
	for i, m := range w.nodes {
		if m.slow+m.failing > 0 {
			return connectivity{}
		}
		for j, o := range w.nodes {
			out, in := w.link(m, o), w.link(o, m)
			if out.lossy+out.slow > 0 {
				return connectivity{}
			}
			if m.works() && o.works() && !out.wasCut && !in.wasCut {
				c[i] |= 1 << j
			}
		}
	}
	return c
}

// impaired says whether a fault keeps the node from storing entries.
func (m *machine) impaired() bool {
	return m.running == nil || m.held+m.frozen+m.stalled+m.full+m.failing > 0 || m.diskUse() >= diskStopUse
}

// works says whether the node counts towards a majority. After a fault it does so when it has reported that it is ready.
func (m *machine) works() bool {
	m.recovered = m.recovered && !m.impaired()
	return m.recovered
}

// inDoubt says that the node may have lost entries of a shard, and no leader has sent them since. Its vote then counts only if all voters agree.
// Readiness does not tell, because a shard without a leader makes no node unready.
func (m *machine) inDoubt(shard string) bool {
	return !m.w.services[shard].lastAck().After(m.firstReady)
}

// hasMajority says whether a majority of the shard's voters all reach each other. While shards move, any three nodes may be the voters.
func (w *world) hasMajority(c connectivity, shard string) bool {
	voters, needed := uint8(0), len(w.nodes)-1
	for i, m := range w.nodes {
		if w.voters[shard] == nil || slices.Contains(w.voters[shard], m.String()) {
			voters |= 1 << i
		}
	}
	if known := w.voters[shard]; known != nil {
		needed = len(known)/2 + 1
	}
	for set := voters; set != 0; set = (set - 1) & voters {
		connected := bits.OnesCount8(set) >= needed
		for i, m := range w.nodes {
			connected = connected && (set&(1<<i) == 0 || c[i]&set == set && (set == voters || !m.inDoubt(shard)))
		}
		if connected {
			return true
		}
	}
	return false
}
