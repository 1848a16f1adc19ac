package sim

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/test/torture"
)

// fault is something that happens to a cluster. inject returns when it is over.
type fault struct {
	name   string
	traits torture.Trait
	inject func(w *world, m *machine)
}

// The traits of faults say which may overlap without exceeding what a cluster promises to survive.
const (
	kills, forgets, operation   = torture.Kills, torture.Forgets, torture.Exclusive
	retires, places, survivable = torture.Retires, torture.MovesShards, torture.Survivable
)

var faults = []fault{
	{"partition", survivable, func(w *world, m *machine) { w.cut(slices.Concat(w.around(m))) }},
	{"one-way partition", survivable, func(w *world, m *machine) { in, out := w.around(m); w.cut(pick(w, in, out)) }},
	{"partial partition", survivable, (*world).cutOneLink},
	{"one-way broken link", survivable, func(w *world, m *machine) { w.cut([]*link{pick(w, slices.Concat(w.around(m))...)}) }},
	{"frozen node", survivable, func(w *world, m *machine) { w.hold(&m.frozen) }},
	{"loss", 0, func(w *world, m *machine) { w.disturb(m, func(l *link) *int { return &l.lossy }) }},
	{"duplication", survivable, func(w *world, m *machine) { w.disturb(m, func(l *link) *int { return &l.echoing }) }},
	{"delay", 0, func(w *world, m *machine) { w.disturb(m, func(l *link) *int { return &l.slow }) }},
	{"crash", kills | survivable, func(w *world, m *machine) { w.outage(m, m.crash) }},
	{"power cut", kills | forgets | survivable | torture.CutsPower, func(w *world, m *machine) { w.outage(m, m.cutPower) }},
	{"outage of all nodes", kills | torture.CutsPower, (*world).blackout},
	{"clock step", survivable | torture.ShiftsClock, (*world).stepClock},
	{"slow disk", 0, func(w *world, m *machine) { w.hold(&m.slow) }},
	{"stalled disk", survivable, func(w *world, m *machine) { w.hold(&m.stalled) }},
	{"full disk", kills | survivable, func(w *world, m *machine) { w.hold(&m.full) }},
	{"failing disk", kills | forgets | torture.CutsPower, func(w *world, m *machine) { w.hold(&m.failing) }},
	{"moved lead", 0, (*world).moveLead},
	{"rebalancing", operation | places, (*world).rebalance},
	{"added shard", operation | places, (*world).addShard},
	{"rolling restart", operation, (*world).roll},
	{"replaced disk", operation | retires | torture.LosesDisk, func(w *world, m *machine) { w.outage(m, m.replaceDisk) }},
	{"absence beyond retention", operation | kills | forgets, (*world).strand},
	{"added node", operation | retires | places, (*world).add},
	{"removed node", operation | retires | places, (*world).shrink},
}

// episode injects a fault and up to three that overlap it, and waits until the cluster has recovered.
func (w *world) episode(first fault) {
	chosen, traits := []fault{first}, first.traits
	for range w.rng.IntN(4) {
		if f := pick(w, faults...); traits.MayOverlap(f.traits, w.async()) {
			chosen, traits = append(chosen, f), traits|f.traits
		}
	}
	w.mustServe = len(chosen) == 1 && traits&survivable != 0
	if traits&places != 0 {
		w.voters = nil
	}
	var acting sync.WaitGroup
	for _, f := range chosen {
		acting.Go(func() {
			sleep(w.between(0, 3*time.Second))
			m := pick(w, w.nodes...)
			w.logf("FAULT %s at %s", f.name, m.ip)
			w.Faults[f.name]++
			if w.mustServe {
				w.victim = m
			}
			f.inject(w, m)
			w.logf("OVER %s at %s", f.name, m.ip)
		})
	}
	acting.Wait()
	w.recover()
	w.victim = nil
}

// hold raises some counters for as long as a fault lasts.
func (w *world) hold(counters ...*int) {
	for _, c := range counters {
		*c++
	}
	sleep(w.between(0, pick(w, 2*time.Second, 10*time.Second, 40*time.Second)))
	if w.mustServe {
		w.awaitService(time.Minute)
	}
	for _, c := range counters {
		*c--
	}
}

// around lists the links between a node and the others.
func (w *world) around(m *machine) (in, out []*link) {
	for _, o := range w.nodes {
		if o != m {
			in, out = append(in, w.link(o, m)), append(out, w.link(m, o))
		}
	}
	return in, out
}

func (w *world) cut(links []*link) { w.cutFor(links, func() { w.hold() }) }

// cutFor breaks links until wait returns.
func (w *world) cutFor(links []*link, wait func()) {
	for _, l := range links {
		l.cut, l.wasCut = l.cut+1, true
	}
	wait()
	for _, l := range links {
		l.cut--
	}
}

func (w *world) cutOneLink(m *machine) {
	in, out := w.around(m)
	i := w.rng.IntN(len(in))
	w.cut([]*link{in[i], out[i]})
}

// disturb acts on all links of a node, those to the clients too.
func (w *world) disturb(m *machine, counter func(*link) *int) {
	var counters []*int
	for _, l := range append(slices.Concat(w.around(m)), w.link(m, w.outside.machine), w.link(w.outside.machine, m)) {
		counters = append(counters, counter(l))
	}
	w.hold(counters...)
}

func (w *world) outage(m *machine, end func()) {
	defer m.down(func() { m.midWrite(end) })()
	w.hold()
}

// blackout ends all servers at the same instant: by a power cut, if their durability promises to survive that.
func (w *world) blackout(first *machine) {
	var returning sync.WaitGroup
	first.midWrite(func() {
		for _, m := range w.nodes {
			end := m.cutPower
			if w.async() {
				end = m.crash
			}
			up := m.down(end)
			returning.Go(func() { w.hold(); up() })
		}
	})
	returning.Wait()
}

func (w *world) stepClock(m *machine) {
	limit := pick(w, time.Second, 20*time.Second, 3*time.Minute)
	step := w.between(-limit, limit)
	w.logf("the clock of %s steps by %s", m.ip, step)
	m.skew += step
	w.shifted += step.Abs()
	w.ledger.clockError += step.Abs()
	w.hold()
	m.skew -= step
	time.AfterFunc(step.Abs()+patience, func() { w.ledger.clockError -= step.Abs() })
}

func (w *world) moveLead(m *machine) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	o := w.operator(pick(w, w.nodes...))
	o.Shard = pick(w, w.shards...)
	outcome, err := o.MoveLeader(ctx, m.String(), false)
	w.logf("move-leader: %q, %v", outcome, err)
}

// addShard adds one, up to four in all: each makes the simulation slower.
func (w *world) addShard(*machine) {
	w.wanted = min(w.wanted+1, 4)
	w.rebalance(nil)
}

// rebalance spreads the shards, and starts clients for new ones.
func (w *world) rebalance(*machine) {
	w.operate(func(ctx context.Context, o operator.Client) (string, error) {
		return o.Rebalance(ctx, w.wanted, false)
	})
	w.loadShards()
}

// operate repeats an operator's command until it succeeds.
func (w *world) operate(command func(context.Context, operator.Client) (string, error)) {
	w.await(patience, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		outcome, err := command(ctx, w.operator(pick(w, w.nodes...)))
		w.logf("the operator is told %q, %v", outcome, err)
		return err
	})
}

// strand keeps a node away until a shard's log has moved on. Then it interrupts the snapshot that the node needs.
func (w *world) strand(m *machine) {
	up := m.down(m.crash)
	w.flood(pick(w, w.shards...))
	sleep(10 * time.Second)
	up()
	sleep(w.between(0, 8*time.Second))
	w.outage(m, pick(w, m.crash, m.cutPower))
}

// roll restarts the nodes in turn, and waits for /readyz in between, as the manual says.
func (w *world) roll(*machine) {
	for _, m := range w.nodes {
		m.down(m.terminate)()
		w.await(patience, m.ready)
	}
}

// add starts a new node, perhaps as a learner that is promoted later. A cluster of five loses one first.
func (w *world) add(old *machine) {
	if len(w.nodes) == 5 {
		w.remove(old)
	}
	m := w.newMachine()
	w.nodes = append(w.nodes, m)
	m.learner = w.oneIn(3)
	m.start()
	if m.learner {
		sleep(w.between(0, 10*time.Second))
		w.operate(func(ctx context.Context, o operator.Client) (string, error) {
			return o.Promote(ctx, m.String(), false)
		})
		m.learner = false
	}
}

// shrink removes nodes until three are left. A cluster of three gets a fourth first; one that began with five replaces the node instead.
func (w *world) shrink(m *machine) {
	if w.size == 5 {
		w.add(m)
		return
	}
	if len(w.nodes) == 3 {
		w.add(nil)
		w.await(patience, w.healthy)
	}
	w.remove(m)
	if len(w.nodes) > 3 {
		w.await(patience, w.healthy)
		w.remove(pick(w, w.nodes...))
	}
}

// remove takes a node out, dead or alive.
func (w *world) remove(m *machine) {
	m.leaving = true
	if w.oneIn(2) {
		m.down(m.cutPower)
	}
	rest := slices.DeleteFunc(slices.Clone(w.nodes), func(o *machine) bool { return o == m })
	w.operate(func(ctx context.Context, o operator.Client) (string, error) {
		if w.consistsOf(rest) == nil {
			return "an earlier attempt has succeeded", nil
		}
		return o.Remove(ctx, m.String(), false)
	})
	m.down(m.cutPower)
	w.nodes = rest
}
