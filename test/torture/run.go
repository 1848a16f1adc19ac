package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/topology"
)

// Patience is how long a cluster may take to become healthy after a fault, and how long its groups may take to drain after the last one.
const Patience = 4 * time.Minute

// Options describe a run.
type Options struct {
	Seed     uint64
	Cluster  Cluster       // whose nodes run with [Settings]
	Secret   string        // of the cluster
	Async    bool          // the cluster's durability
	Duration time.Duration // for which faults begin, without the calm stretches
	// SegmentBytes is the size of the segments of the nodes' logs.
	SegmentBytes int
	// With switches on the features and faults whose names begin with one of these texts, and has each episode prefer them.
	With []string
	// Only switches all other features off.
	Only bool
	// Topics is their number, if there are more than two.
	Topics int
	// Archive is a value for the setting of that name, and BucketFaults are what can happen there.
	Archive      string
	BucketFaults []Fault
	// Upgrade begins the run with a rolling restart.
	Upgrade bool
	// Java is the input and output of java/Driver.java. Without it, no official client takes part.
	Java io.ReadWriter
	// Log gets each event of the history. It may be nil.
	Log func(format string, args ...any)
}

// run is the state of one seed.
type run struct {
	*history
	*random
	options   Options
	cluster   Cluster
	enabled   []*feature
	protocols []protocol
	java      *javaDriver
	announced map[string]bool // the losses that the cluster has reported; only episodes use it

	ctx    context.Context //nolint:containedctx // ends with the first violation, or when the cluster has had its time to drain
	cancel context.CancelFunc

	// The following are guarded by the history's lock.
	violations []string
	coverage   Coverage
	calmUntil  time.Duration
	removal    *event // of a shard, from its preparation until it is done or called off
}

// Run plays a seed, and returns when everything is drained and checked, or at the first violation.
func Run(ctx context.Context, o Options) Report {
	if o.Log == nil {
		o.Log = func(string, ...any) {}
	}
	focusOnResize(&o)
	focusOnShrink(&o)
	r := &run{history: &history{began: time.Now(), log: o.Log}, random: &random{source: rand.New(rand.NewPCG(o.Seed, 1))}, options: o, cluster: o.Cluster}
	r.announced, r.coverage, r.java = map[string]bool{}, Coverage{}, newJavaDriver(o.Java)
	r.ctx, r.cancel = context.WithCancel(ctx)
	defer r.cancel()
	faults := r.choose()
	a := r.newActor("set-up", nil, nil)
	if r.awaitHealth() && a.addService(application, "*") && !slices.ContainsFunc(r.enabled, func(f *feature) bool { return f.setUp != nil && !f.setUp(a) }) {
		r.play(faults)
	}
	return r.report()
}

// choose switches on a random subset of protocols, features and faults, because rare pairs hide behind common ones.
func (r *run) choose() []Fault {
	r.protocols = subset(r.random, allProtocols)
	if len(r.options.With) > 0 {
		r.protocols = allProtocols
	}
	for len(r.usable(func(f *feature) bool { return f.produce != nil })) == 0 || len(r.usable(func(f *feature) bool { return f.consume != nil })) == 0 {
		r.enabled = slices.DeleteFunc(slices.Clone(features), func(f *feature) bool {
			possible := (f.protocols == nil || r.protocolsOf(f) != nil) && (!f.java || r.java != nil) && !(r.single() && f.needsCluster())
			chosen := r.oneIn(2) && !(f.rare && r.oneIn(3)) && !r.options.Only
			chosen = chosen && (f.traits&MovesKeys == 0 || !r.demandsName(widenName)) // such a change excuses the order of a resize
			chosen = chosen && f.name != shrinkName && (!f.needsAllQueues() || !r.demandsName(shrinkName))
			chosen = chosen && (f.name != archiveName && f.name != retainedName || !r.demandsName(purgeName)) // their topics are not purged
			return !possible || !chosen && !r.demands(f)
		})
	}
	faults := subset(r.random, r.cluster.Faults())
	demanded := slices.DeleteFunc(r.cluster.Faults(), func(f Fault) bool { return !r.demandsName(f.Name) })
	var names []string
	for _, f := range r.enabled {
		names = append(names, f.name)
	}
	for _, f := range slices.Concat(faults, demanded) {
		names = append(names, f.Name)
	}
	r.log("seed %d has %s and %q", r.options.Seed, r.protocols, names)
	return append(faults, slices.Repeat(demanded, len(faults))...)
}

func (r *run) single() bool { return HasSingleServer(r.options.Seed) }

func (r *run) demands(f *feature) bool { return r.demandsName(f.name) }

func (r *run) demandsName(name string) bool {
	return slices.ContainsFunc(r.options.With, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// usable returns the enabled features that match.
func (r *run) usable(matches func(*feature) bool) []*feature {
	return slices.DeleteFunc(slices.Clone(r.enabled), func(f *feature) bool { return !matches(f) })
}

func (r *run) protocolsOf(f *feature) (list []protocol) {
	for _, p := range f.protocols {
		if slices.Contains(r.protocols, p) {
			list = append(list, p)
		}
	}
	return list
}

func (r *run) play(faults []Fault) {
	load, stop := context.WithCancel(r.ctx)
	defer stop()
	var actors sync.WaitGroup
	names := []string{"orders", "events"}
	for len(names) < r.options.Topics {
		names = append(names, fmt.Sprint("topic", len(names)+1))
	}
	for _, name := range names {
		t := r.newTopic(name)
		actors.Go(func() { t.play(load) })
	}
	for _, f := range r.usable(func(f *feature) bool { return f.operate != nil }) {
		a := r.newActor(f.name, f, nil)
		actors.Go(func() { a.repeat(load, operationPause, f.operate) })
	}
	end, nextCalm := r.now()+r.options.Duration, r.now()+r.firstCalm()
	if r.options.Upgrade {
		r.episode(featureNamed(restartName), faults)
	}
	for r.now() < end && period.Sleep(r.ctx, r.upTo(8*time.Second)) {
		if r.now() >= nextCalm {
			r.playCalm()
			end, nextCalm = end+calmTime, r.now()+calmEvery
		}
		r.episode(r.chooseChange(), faults)
	}
	stop()
	r.log("the faults are over")
	defer time.AfterFunc(Patience, r.cancel).Stop()
	actors.Wait()
	if !r.awaitHealth() {
		return
	}
	for _, f := range features {
		if f.change == nil && f.conclude != nil {
			f.conclude(r.newActor(f.name, f, nil))
		}
	}
}

func (r *run) anyNode() string { return pick(r.random, r.cluster.Nodes()...) }

// until repeats a step until it succeeds. If that takes longer than [Patience], the run fails.
func (r *run) until(goal string, step func() error) bool {
	for end := r.now() + Patience; ; {
		err := step()
		if err == nil {
			return true
		}
		if r.now() > end || !period.Sleep(r.ctx, time.Second) {
			r.fail("liveness", nil, "cannot %s: %v", goal, err)
			return false
		}
	}
}

func (r *run) status() (health.Status, error) { return r.statusAt(r.anyNode()) }

func (r *run) statusAt(node string) (health.Status, error) {
	ctx, cancel := context.WithTimeout(r.ctx, callTime)
	defer cancel()
	if !r.single() {
		return r.operatorAt(node).Status(ctx)
	}
	shards, err := apiclient.All[topology.ShardInfo](ctx, r.newActor("status", nil, nil).administratorAPI(), "/shards", 0)
	if err != nil {
		return health.Status{}, err
	}
	return health.Status{Leader: node, Shards: []health.ShardStatus{{Name: shards[0].Name, Leader: node}}}, nil
}

func (r *run) awaitHealth() bool {
	return r.until("reach a healthy cluster", func() error {
		status, err := r.status()
		if err != nil {
			return err
		}
		return r.checkHealth(status)
	})
}

func (r *run) checkHealth(status health.Status) error {
	if r.single() {
		return nil
	}
	if nodes := len(r.cluster.Nodes()); len(status.Nodes) != nodes || len(status.Shards) == 0 {
		return fmt.Errorf("the cluster has %d nodes, and not %d: %+v", len(status.Nodes), nodes, status)
	}
	for _, s := range status.Shards {
		if s.Leader == "" || s.Waiting != "" || len(s.Nodes) < 3 || slices.ContainsFunc(s.Nodes, isBehind) {
			return fmt.Errorf("a shard has not recovered: %+v", s)
		}
	}
	for _, s := range status.Standby {
		if s.Ready < s.Nodes {
			return fmt.Errorf("a standby has not recovered: %s", s)
		}
	}
	return nil
}

func isBehind(n health.NodeStatus) bool {
	return !n.InSync() && !((n.Standby || n.Spare) && n.IsHealthy())
}

// awaitStatus returns the status of a node that knows the control shard's leader.
func (r *run) awaitStatus() (status health.Status, known bool) {
	known = r.until("get the status", func() (err error) {
		if status, err = r.status(); err == nil && status.Leader == "" {
			return errPending
		}
		return err
	})
	return status, known
}

// addService creates a user who may send to and consume some resources.
func (a *actor) addService(name string, resources ...string) bool {
	service := access.NewService{Name: name, Secret: userSecret}
	for _, resource := range resources {
		service.Rules = append(service.Rules, access.Rule{Resource: resource, Actions: []string{"Pub", "Sub"}})
	}
	return a.until("add the user "+name, func() error {
		return ignoreStatus(a.administer(http.MethodPost, "/services", service, nil), http.StatusConflict)
	})
}

// errPending is the error of a step that has to wait.
var errPending = errors.New("not yet")
