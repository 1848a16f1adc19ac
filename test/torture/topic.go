package torture

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Limits of a topic's load.
const maxProducers, maxGroups, membersOfGroup, initialQueues = 4, 3, 2, 2

// topic is one incarnation of a topic, with its producers and groups.
type topic struct {
	run          *run
	name         string
	born         time.Duration // tells incarnations apart
	attributes   map[string]string
	retained     bool // if it is kept for ever, the disks keep it
	features     []*feature
	groups       []*group
	destinations []*destination
	fanOut       *fanOut // if the topic is one of its queues
	server       string  // the single server that has the topic; empty for the cluster

	// The following are guarded by the history's lock.
	messages    []*message
	starts      []place // the first offsets of the queues that retention has shortened, by the latest audit
	resized     *resizeSteps
	drained     time.Duration     // when its further queues were seen to be removed; 0: never
	liteStarts  map[liteQueue]int // by the latest audit
	shardAudits []*shardAudit

	hiddenOffsets int             // how many offsets the records of transactions may have that are not known to be committed
	aborted       []abortedRecord // those whose places are certain
	abortedSteps  []step          // all that a leader has answered
	forkedSends   timeline        // of transactions that a takeover may have lost

	load context.Context //nolint:containedctx // while it lasts, producers send and consumers fail
}

func (t *topic) String() string { return fmt.Sprintf("%s@%.0f", t.name, t.born.Seconds()) }

func (t *topic) deduplicates() bool { return t.attributes["dedup"] != "" }

func (t *topic) isAvailable() bool { return t.attributes["consistency"] != "" }

func (t *topic) keptForEver() bool { return t.attributes["retention.time"] != "" }

func (t *topic) path() string { return "/topics/" + t.name }

func (t *topic) expired(at place) bool { return below(t.starts, at) }

// newTopic chooses the attributes and the features of a topic.
func (r *run) newTopic(name string) *topic {
	t := &topic{run: r, name: name, attributes: pick(r.random, nil, nil, map[string]string{"dedup": "unique-key"}, map[string]string{"consistency": "available"})}
	if r.options.Only {
		t.attributes = nil
	}
	archived := slices.Contains(r.enabled, featureNamed(archiveName))
	if t.retained = !archived && slices.Contains(r.enabled, featureNamed(retainedName)); (archived || t.retained) && name != importedTopic {
		t.attributes = maps.Collect(maps.All(t.attributes))
		t.attributes["retention.time"] = "forever"
	}
	fits := func(f *feature) bool { return !f.queues || name != importedTopic } // an import brings no queues
	t.features = slices.Concat(
		r.sampleFeatures(func(f *feature) bool { return f.produce != nil && fits(f) }, maxProducers),
		r.sampleFeatures(func(f *feature) bool { return f.consume != nil && fits(f) }, maxGroups),
		r.usable(func(f *feature) bool { return f.manage != nil }),
	)
	t.addGroups()
	t.destinations = newDestinations(t)
	return t
}

// addGroups gives each kind of consumer its groups. A topic has only one queue.
func (t *topic) addGroups() {
	for _, f := range t.features {
		if f.consume != nil && !slices.ContainsFunc(t.groups, func(g *group) bool { return g.queue && f.group.queue }) {
			t.groups = append(t.groups, newGroups(t, f)...)
		}
	}
}

// sampleFeatures returns up to count enabled features that match. Demanded ones come first.
func (r *run) sampleFeatures(matches func(*feature) bool, count int) []*feature {
	demanded := sample(r.random, r.usable(func(f *feature) bool { return matches(f) && r.demands(f) }), count-1)
	return append(demanded, sample(r.random, r.usable(func(f *feature) bool { return matches(f) && !r.demands(f) }), count-len(demanded))...)
}

// play creates the topic, loads it until load ends, and returns whether its groups have drained it without a violation.
func (t *topic) play(load context.Context) bool {
	r := t.run
	auditor := r.newActor(auditorName, nil, t)
	auditor.user = administrator
	defer auditor.close()
	if auditor.record(auditor.creation(), auditor.createTopic) != nil {
		return false
	}
	t.load = load
	life, end := context.WithCancel(r.ctx)
	var members, senders sync.WaitGroup
	defer members.Wait()
	defer end()
	if t.fanOut == nil { // the only shard of a queue is never removed
		members.Go(func() { auditor.auditRemovals(life) })
	}
	members.Go(func() { auditor.watchBindings(life) })
	for _, g := range t.groups {
		for _, member := range g.members {
			members.Go(func() { g.playMember(life, member) })
		}
	}
	for _, f := range t.features {
		a := r.newActor(f.name+" in "+t.name, f, t)
		defer a.close() // after the drain, because a producer has to answer the checks of its transactions
		if f.produce != nil {
			senders.Go(func() { a.repeat(load, sendPause, f.produce) })
		} else if f.manage != nil {
			senders.Go(func() { a.repeat(load, operationPause, f.manage) })
		}
	}
	senders.Wait()
	return auditor.drain()
}

// playFor is play with a load that also ends after a time.
func (t *topic) playFor(load context.Context, limit time.Duration) bool {
	load, stop := context.WithTimeout(load, limit)
	defer stop()
	return t.play(load)
}

// creation is the event of createTopic. Under a reused name it counts for that feature, whose deletions wait for a drain and so meet few faults.
func (a *actor) creation() *event {
	e := a.event(operation, nil, "creates "+a.topic.name)
	e.feature = "create topic"
	if a.topic.name == reusedTopic {
		e.feature = reuseName
	}
	return e
}

func (a *actor) createTopic() error {
	t := a.topic
	a.locked(func() { t.born = a.now() })
	a.log("topic %s has %v", t, slices.Sorted(maps.Values(t.attributes)))
	created := t.fanOut != nil || a.create("/topics", t.name, manage.NewTopic{Name: t.name, TopicChange: manage.TopicChange{Queues: new(int32(initialQueues)), Attributes: t.attributes}})
	for _, g := range t.groups {
		created = created && a.createGroup(g) && a.setFirstOffsets(g)
	}
	for _, d := range t.destinations {
		created = created && a.createDestination(d)
	}
	if !created {
		return errPending
	}
	return nil
}

func (a *actor) createGroup(g *group) bool {
	if g.queue {
		return a.completeAMQP("declare "+g.name, g.topic.declaration())
	}
	return a.create("/groups", g.name, g.definition())
}

// create repeats a request until the object exists. A conflict is no proof of that, because a name stays taken until all shards have deleted it.
func (a *actor) create(collection, name string, definition any) bool {
	return a.until("create "+name, func() error {
		err := a.administer(http.MethodPost, collection, definition, nil)
		if hasStatus(err, http.StatusConflict) && a.administer(http.MethodGet, collection+"/"+name, nil, nil) == nil {
			return nil
		}
		return err
	})
}

// deleteTopic deletes a topic with its groups and destinations.
func (a *actor) deleteTopic(t *topic) {
	paths := append(t.destinationPaths(), t.path())
	for _, g := range t.groups {
		paths = append(paths, g.path()+"?topics=true")
	}
	for _, path := range paths {
		a.complete(a.operation("deletes "+path), func() error {
			return ignoreStatus(a.administer(http.MethodDelete, path, nil, nil), http.StatusNotFound)
		})
	}
}
