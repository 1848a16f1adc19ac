package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash"
	"hash/crc32"
	"math/rand/v2"
	"net/netip"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/test/torture"
)

// patience is how long a cluster may take to recover.
const patience = 4 * time.Minute

// result is what a run reports.
type result struct {
	Seconds    int
	Digest     uint32 // of every byte on the network, with its time
	Faults     map[string]int
	Effects    map[string]int // that they had
	Checked    map[string]int // acknowledgements
	Violations []string
	Torture    *torture.Report
	forced     string // the run's -with, for the command that repeats it
}

func newResult() result {
	return result{Faults: map[string]int{}, Effects: map[string]int{}, Checked: map[string]int{}}
}

// world is a cluster, its clients and what happens to them. Nothing here needs a lock: a goroutine runs alone until it blocks.
type world struct {
	shifted time.Duration // the sum of the errors that clocks were given

	sites    []string // REGION/ZONE of each node; nil: none
	idle     bool     // the story brings its own load
	large    bool     // the seed is the number of nodes
	counting bool     // machines count what they send

	result
	rng      *rand.Rand
	began    time.Time
	digest   hash.Hash32
	settings map[string]string
	syncTime time.Duration

	size      int   // nodes at the start
	capacity  int64 // of each disk
	retention int64 // the setting retention-bytes

	bucket    *bucket
	machines  map[netip.Addr]*machine
	links     map[[2]netip.Addr]*link
	nodes     []*machine // the members
	outside   *process   // of the clients and the operator
	mustServe bool       // during the current fault
	victim    *machine   // of that fault, if so

	wanted   int                  // shards
	shards   []string             // that have clients
	served   map[string]time.Time // when each has last acknowledged a send
	services map[string]*service
	voters   map[string][]string // addresses, by shard; nil while shards move
	ledger   ledger
	judging  sync.WaitGroup // checks that wait for the cluster's status
	writers  sync.WaitGroup
	waves    int  // of floods so far
	quiet    bool // clients write no more
}

// newWorld starts a cluster and its load. prepare, unless it is nil, may change what the seed has chosen.
func newWorld(seed uint64, prepare func(*world)) *world {
	w := &world{
		bucket: newBucket(), result: newResult(), capacity: 1 << 30, retention: retentionBytes, services: map[string]*service{},
		rng: rand.New(rand.NewPCG(seed, 0)), began: time.Now(), digest: crc32.NewIEEE(),
		machines: map[netip.Addr]*machine{}, links: map[[2]netip.Addr]*link{}, served: map[string]time.Time{},
	}
	w.syncTime = pick(w, 500*time.Microsecond, 5*time.Millisecond, 30*time.Millisecond)
	w.size, w.wanted = []int{3, 3, 5}[seed%3], []int{3, 1, 3}[seed%3]
	w.settings = map[string]string{
		"data": folder, "cluster-secret": secret, "allow-anonymous": "true", "durability": []string{"async", "sync"}[seed%2],
		"packed-records": []string{"auto", "auto", "off"}[seed%3], "compress-after": []string{"auto", "3s"}[seed/2%2],
		"ring-bytes": "1MiB", "max-message-bytes": "16KiB", "sync-interval": syncInterval.String(), "checkpoint-interval": pick(w, "10s", "1m"),
		"retention-follower-wait": "5s", "snapshot-bytes-per-second": pick(w, "256KiB", "0"),
		"disk-max-use": "100", "transaction-check-interval": "5s", "transaction-check-max": "1000",
		"cluster-tls-mode": "disabled", // the network loses and doubles single messages of Raft, so it has to see them
	}
	if prepare != nil {
		prepare(w)
	}
	w.settings["shards"] = fmt.Sprint(w.wanted)
	w.logf("seed %d: %d nodes, syncs take %s, %v", seed, w.size, w.syncTime, w.settings)
	w.outside = &process{machine: w.newMachine()}
	w.outside.running = w.outside
	for range w.size {
		w.nodes = append(w.nodes, w.newMachine())
	}
	w.assignSites()
	if w.large {
		go collectMuchGarbage()
	} else {
		go collectGarbage(10 * time.Second / time.Duration(1+w.wanted/4)) // six nodes that fill their logs allocate 200 MB in a second
	}
	for _, m := range w.nodes {
		time.AfterFunc(w.between(0, time.Second), m.start)
	}
	if !w.idle {
		w.await(patience, w.healthy)
		w.startLoad()
		w.recover()
	}
	return w
}

// collectGarbage does so while all else waits. Left to itself, the collector would reorder goroutines.
func collectGarbage(period time.Duration) {
	for range time.Tick(period) {
		synctest.Wait()
		runtime.GC()
	}
}

// play has an episode for each kind of fault. Then it audits the cluster without each node in turn, so that other replicas have to answer.
func (w *world) play() {
	for _, i := range w.rng.Perm(len(faults)) {
		w.episode(faults[i])
		w.stopIfViolated()
	}
	w.stopLoad()
	for _, m := range w.nodes {
		up := m.down(m.terminate)
		w.audit()
		w.stopIfViolated()
		up()
		w.await(patience, w.healthy)
	}
}

// playLoss takes all disks back by half a minute, which no cluster survives.
func (w *world) playLoss() {
	sleep(5 * time.Second)
	var old []*vfs.MemFS
	for _, m := range w.nodes {
		old = append(old, afterCrash(m.files))
	}
	sleep(30 * time.Second)
	w.stopLoad()
	for i, m := range w.nodes {
		m.kill(old[i])
		m.start()
	}
	w.await(patience, w.healthy)
	w.audit()
}

func (w *world) now() time.Duration { return time.Since(w.began) }

func (w *world) async() bool { return w.settings["durability"] == "async" }

func (w *world) operator(m *machine) operator.Client {
	return operator.Client{Address: m.String(), Secret: secret, Dial: w.outside.dial}
}

func (w *world) healthy() error { return w.consistsOf(w.nodes) }

// node is the member at an address.
func (w *world) node(address string) *machine {
	return w.nodes[slices.IndexFunc(w.nodes, func(m *machine) bool { return m.String() == address })]
}

// status asks one of these nodes.
func (w *world) status(nodes []*machine) (health.Status, error) {
	ctx, cancel := context.WithTimeout(context.Background(), callTime)
	defer cancel()
	return w.operator(pick(w, nodes...)).Status(ctx)
}

// recover waits until the cluster is whole, every node is ready and every shard serves. It notes where the shards are.
func (w *world) recover() {
	w.await(patience, w.healthy)
	for _, m := range w.nodes {
		w.await(patience, m.ready)
	}
	w.awaitService(patience)
	for _, l := range w.links {
		l.wasCut = false
	}
	if w.voters != nil {
		return
	}
	sleep(serviceLimit) // a new node gets its shards a moment after its vote
	w.await(patience, func() error {
		s, err := w.status(w.nodes)
		if err := cmp.Or(err, w.whole(s, w.nodes)); err != nil {
			return err
		}
		w.voters = map[string][]string{}
		for _, shard := range s.Shards {
			for _, n := range slices.DeleteFunc(shard.Nodes, func(n health.NodeStatus) bool { return n.Standby || n.Spare }) {
				w.voters[shard.Name] = append(w.voters[shard.Name], n.Address)
			}
		}
		return nil
	})
}

// consistsOf is nil if the cluster has just these nodes, and each shard its leader and all its voters.
func (w *world) consistsOf(nodes []*machine) error {
	s, err := w.status(nodes)
	if err != nil {
		return err
	}
	return w.whole(s, nodes)
}

func (w *world) whole(s health.Status, nodes []*machine) error {
	for _, shard := range s.Shards {
		if shard.Leader == "" || shard.Waiting != "" || len(shard.Nodes) < 3 || slices.ContainsFunc(shard.Nodes, notReady) {
			return fmt.Errorf("a shard has not recovered: %+v", shard)
		}
	}
	return unless(len(s.Nodes) == len(nodes) && len(s.Shards) >= w.wanted, "the cluster is not %v with %d shards: %+v", nodes, w.wanted, s)
}

// awaitService returns when each shard has acknowledged another send.
func (w *world) awaitService(limit time.Duration) {
	since := time.Now()
	for _, shard := range w.shards {
		w.await(limit, func() error { return unless(w.served[shard].After(since), "%s acknowledges no send", shard) })
	}
}

// await tries something until it succeeds. If that takes too long, the run ends.
func (w *world) await(limit time.Duration, try func() error) {
	end := time.Now().Add(limit)
	for err := try(); err != nil; err = try() {
		if passed(end) {
			w.violate("liveness", "after %s: %v", limit, err)
			w.finish()
		}
		sleep(time.Second)
	}
}

func (w *world) violate(kind, format string, args ...any) {
	text := kind + ": " + fmt.Sprintf(format, args...)
	w.Violations = append(w.Violations, text)
	w.logf("VIOLATION %s", text)
}

func (w *world) stopIfViolated() {
	if len(w.Violations) > 0 {
		w.finish()
	}
}

// finish prints the result as the last line, and ends the process.
func (w *world) finish() {
	if len(w.Violations) > 0 { // they show where a node hangs
		check(pprof.Lookup("goroutine").WriteTo(os.Stdout, 1))
	}
	w.Seconds, w.Digest = int(time.Since(w.began).Seconds()), w.digest.Sum32()
	check(json.NewEncoder(os.Stdout).Encode(w.result))
	os.Exit(0)
}

func (w *world) logf(format string, args ...any) {
	fmt.Fprintf(os.Stdout, "%9.4f %s\n", time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
}

func (w *world) oneIn(n int) bool { return w.rng.IntN(n) == 0 }

func (w *world) between(least, most time.Duration) time.Duration {
	return least + time.Duration(w.rng.Int64N(int64(most-least)))
}

func pick[T any](w *world, from ...T) T { return from[w.rng.IntN(len(from))] }

func sleep(d time.Duration) { <-time.After(d) }

func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// check and must are for errors that no fault explains.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
