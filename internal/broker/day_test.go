package broker

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// TestADayOfAGroup plays 24 hours in simulated time. In each, the group is disturbed for a minute while messages are sent, comes to rest, and gets
// more messages in peace. Each message that a member subscribes has to be consumed, again after a seek or a reset to before it, and no other; twice
// only if it was under way during the disturbance. METAQ_DAYS is the number of seeds from METAQ_FIRST_DAY on, and -run 'ADayOfAGroup/^7$'
// repeats one of them.
func TestADayOfAGroup(t *testing.T) {
	seeds := 5
	if n, err := strconv.Atoi(os.Getenv("METAQ_DAYS")); err == nil {
		seeds = n
	}
	var adding sync.Mutex
	total := map[string]int{}
	t.Cleanup(func() { t.Log(total) })
	// A subscription changes behind its cursor (142); a restart comes before a reset (404 to 832), or after the seek of one subgroup.
	run := []uint64{142, 404, 453, 677, 832, 3659, 4302}
	first, _ := strconv.ParseUint(os.Getenv("METAQ_FIRST_DAY"), 10, 64)
	for seed := range uint64(seeds) {
		run = append(run, first+seed)
	}
	slices.Sort(run)
	for _, seed := range slices.Compact(run) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			counts := map[string]int{}
			synctest.Test(t, func(t *testing.T) {
				d := &day{t: t, rng: rand.New(rand.NewPCG(seed, 17)), fs: vfs.NewCrashableMem(), counts: counts, owed: map[*sent]bool{}}
				d.play()
			})
			adding.Lock()
			defer adding.Unlock()
			for what, n := range counts {
				total[what] += n
			}
		})
	}
}

const dayQueues = 3

var dayTopics = []string{"T", "U"}

// sent is a message of the day.
type sent struct {
	id, tag   int
	place     clients.QueueID
	offset    message.QueueOffset // known once it was consumed
	committed bool                // it is no transaction, or one that was decided so
	consumed  int
	again     bool // it may be consumed once more
	since     int  // only what is pulled after this event counts
}

// release is a version of the application: what its members subscribe.
type release struct {
	tags   []int
	topics []string
}

func (r *release) wants(m *sent) bool {
	return r != nil && slices.Contains(r.tags, m.tag) && slices.Contains(r.topics, m.place.Topic)
}

type day struct {
	t      *testing.T
	rng    *rand.Rand
	fs     *vfs.MemFS
	b      *Broker
	p      *testPass
	counts map[string]int
	story  []string // of this hour

	members   []*dayMember
	producers [2]*dayProducer
	old, now  *release // old is nil but during a deployment
	calm      bool
	spared    int // seconds in which the broker is not restarted
	events    int // counts connections, seeks and resets
	messages  []*sent
	owed      map[*sent]bool
}

func (d *day) play() {
	d.open()
	defer func() { require.NoError(d.t, d.b.Close()) }()
	for _, name := range dayTopics {
		require.NoError(d.t, d.b.Admin(tester).PutTopic(d.t.Context(), entry.Topic{Name: name, ReadQueues: dayQueues, WriteQueues: dayQueues, Perm: 6}))
	}
	require.NoError(d.t, d.b.Registry.EnsureGroups(d.t.Context(), []string{"G"}))
	d.now = &release{[]int{1}, dayTopics}
	for i := range d.producers {
		d.producers[i] = &dayProducer{d: d, id: fmt.Sprint("p", i)}
		d.join(d.now)
	}
	for range 24 {
		end := time.After(time.Hour)
		d.story = d.story[:0]
		d.disturb()
		d.rest()
		d.calm = true
		for range 10 {
			d.second(true)
		}
		d.rest()
		d.calm = false
		<-end
		d.b.Clients.RetireSubgroups(d.t.Context())
	}
	var want, got []int
	for _, m := range d.messages {
		if m.committed && m.tag != 0 {
			want = append(want, m.id)
		}
		if m.consumed > 0 {
			got = append(got, m.id)
		}
	}
	require.Equal(d.t, want, got)
	d.counts["messages"] += len(got)
}

func (d *day) open() {
	b, _, err := Open(Options{Shard: shard.Options{FS: d.fs, Dir: "shard", SlowSync: time.Hour, SegmentBytes: 256 << 10, RingBytes: 1 << 20}, Config: Defaults()})
	require.NoError(d.t, err)
	d.b, d.p = b, b.testPass()
}

// pass does something as a door would.
func (d *day) pass(do func(p *testPass)) *shard.Batch {
	batch := passBatch()
	d.p.Begin(batch)
	func() {
		defer d.p.End()
		do(d.p)
	}()
	return batch
}

func (d *day) note(what string, details ...any) {
	d.counts[what]++
	d.story = append(d.story, fmt.Sprintln(time.Now().Format(time.TimeOnly), what, details))
}

func (d *day) fail(format string, args ...any) {
	d.t.Fatalf("%s %s\n%s", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...), d.story)
}

// second lets everybody do what is due.
func (d *day) second(traffic bool) {
	<-time.After(time.Second)
	synctest.Wait()
	d.spared--
	for _, p := range d.producers {
		p.step(traffic)
	}
	require.NoError(d.t, d.b.transactions.Tend(d.t.Context()))
	if time.Now().Second()%10 == 0 {
		d.b.Clients.RetireSubgroups(d.t.Context())
	}
	for _, i := range d.rng.Perm(len(d.members)) {
		d.members[i].step()
	}
}

// disturb is the minute in which things happen. A deployment begins in one and ends in a later one.
func (d *day) disturb() {
	ending := d.old != nil && d.rng.IntN(2) == 0
	if ending {
		d.old = nil // nothing is sent for it any more
	} else if d.old == nil && d.rng.IntN(2) == 0 {
		d.deploy()
	}
	for range 60 {
		d.second(true)
		if d.rng.IntN(8) == 0 {
			d.event(ending)
		}
	}
	for _, m := range slices.Clone(d.members) {
		if m.release != d.now && m.release != d.old {
			m.leave(d.rng.IntN(2) == 0)
		}
	}
	for _, r := range []*release{d.old, d.now} {
		if r != nil && !slices.ContainsFunc(d.members, func(m *dayMember) bool { return m.release == r }) {
			d.join(r)
		}
	}
}

func (d *day) deploy() {
	tag := slices.Max(d.now.tags)
	next := &release{[]int{tag + 1}, d.now.topics}
	switch d.rng.IntN(3) {
	case 0:
		next.tags = []int{tag, tag + 1}
	case 1:
		next = &release{d.now.tags, dayTopics[:3-len(d.now.topics)]}
	}
	d.old, d.now = d.now, next
	d.note("deployments", *d.old, *d.now)
	d.join(next)
	d.spared = 10 // a subscription is stored with the first pulls after its heartbeat
}

func (d *day) event(ending bool) {
	if len(d.members) == 0 {
		d.join(d.now)
	}
	m := d.members[d.rng.IntN(len(d.members))]
	switch n := d.rng.IntN(16); {
	case n < 4 && len(d.members) < 5:
		d.join(d.now)
	case n < 7:
		m.leave(n%2 == 0)
	case n < 9 && m.release != d.now && m.client != nil:
		d.note("subscriptions changed", m.id)
		m.release = d.now
		m.beat()
		m.pullAll()
	case n < 12 && !ending:
		m.seek()
	case n < 14 && !ending:
		d.reset()
	case n == 14 && d.spared <= 0 && d.rng.IntN(2) == 0:
		d.restart()
	case n == 15:
		d.note("broken connections", m.id)
		m.disconnect()
	}
}

// replay notes that a queue is to be consumed again from an offset on, and has to be up to another, as far as releases want it.
func (d *day) replay(q clients.QueueID, from, to message.QueueOffset, by ...*release) {
	d.events++
	for _, m := range d.messages {
		if m.place == q && m.consumed > 0 && m.offset >= from {
			m.again = true
			if m.offset < to && slices.ContainsFunc(by, func(r *release) bool { return r.wants(m) }) {
				d.owed[m], m.since = true, d.events
			}
		}
	}
}

// reset takes a queue back to before everything that is still to be consumed.
func (d *day) reset() {
	q := clients.QueueID{Topic: "T", Queue: d.rng.Int32N(dayQueues)}
	to := d.b.end(q.Topic, q.Queue)
	d.pass(func(p *testPass) {
		for _, name := range d.b.store.Offsets.Groups() {
			if t := d.b.store.Offsets.Named(name, q.Topic); t != nil {
				to = min(to, t.At(q.Queue))
			}
		}
	})
	to = max(to-message.QueueOffset(d.rng.IntN(10)), 0)
	d.note("resets", q, to)
	_, err := d.b.Admin(tester).ResetGroup(d.t.Context(), &admin.ResetRequest{Group: "G", Topic: q.Topic, QueueID: q.Queue, Offset: int64(to)})
	require.NoError(d.t, err)
	d.replay(q, to, d.b.end(q.Topic, q.Queue), d.old, d.now)
}

func (d *day) restart() {
	if d.rng.IntN(2) == 0 {
		d.note("power cuts")
		d.fs = d.fs.CrashClone(vfs.CrashCloneCfg{})
	} else {
		d.note("restarts")
	}
	require.NoError(d.t, d.b.Close())
	for _, m := range d.members {
		m.client, m.late = nil, nil
	}
	for _, p := range d.producers {
		p.conn = nil
	}
	d.open()
}

// rest waits until everything is consumed and committed.
func (d *day) rest() {
	for range 300 {
		d.second(false)
		if d.b.Gauges().Transactions > 0 || slices.ContainsFunc(d.members, (*dayMember).busy) || d.lag() > 0 {
			continue
		}
		for m := range d.owed {
			d.fail("skipped: %+v", *m)
		}
		for _, m := range d.messages {
			m.again = false
		}
		require.NoError(d.t, d.b.Admin(tester).PutGroup(d.t.Context(), entry.DefaultGroup("other"))) // it takes the last commits to the disk, as time would
		return
	}
	d.fail("no rest: lag %d, offsets %v", d.lag(), d.b.Admin(tester).Offsets())
}

func (d *day) lag() (sum int64) {
	for _, m := range d.members {
		for _, topic := range m.release.topics {
			n, _, _ := d.b.store.Lag("G", topic)
			sum += n
		}
	}
	return sum
}

// consume is the application.
func (d *day) consume(by *dayMember, got received) {
	m := got.sent
	switch {
	case !m.committed || m.tag == 0:
		d.fail("%s got what is for nobody: %+v", by.id, *m)
	case m.consumed > 0 && !m.again:
		d.fail("%s got again: %+v", by.id, *m)
	}
	m.consumed++
	m.offset = got.offset
	if got.events >= m.since {
		delete(d.owed, m)
	}
}
