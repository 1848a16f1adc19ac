package queues

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
)

// nodeTimeout is how long the leader of the control shard believes in the consumers and owners of a silent node.
const nodeTimeout = 10 * time.Second

// useKey names the consumers of a queue or, with Connection, the claim of a connection to an exclusive queue. The claim precedes the queue.
type useKey struct {
	Topic      string
	ID         int64
	Connection string
}

// use is one consumer or claim.
type use struct {
	Key    useKey
	Serial uint64 // among the uses of its node
	Ended  bool
	Consumer
}

// report has the current value of some of a node's uses.
type report struct {
	Node     string // differs after each start
	Complete bool   // the node has no other uses
	Uses     []use
}

var (
	// reportOp returns false if the leader needs a complete report first.
	reportOp    = leader.Op[report, bool]{Name: "report-queue-uses", Repeatable: true}
	consumersOp = leader.Op[string, int]{Name: "count-queue-consumers", Repeatable: true}
)

func (s *Service) handleUsage() {
	leader.Handle(s.opts.Router, reportOp, func(ctx context.Context, _ leader.Shard, r report) (known bool, err error) {
		if r.Complete || len(r.Uses) == 0 { // these must not wait for changes of queues
			return s.usage.apply(s.control.Leader().Term, &r, false)
		}
		err = s.exclusively(ctx, func(ctx context.Context) (stored bool, err error) {
			known, stored, err = s.changeUse(ctx, &r)
			return stored, err
		})
		return known, err
	})
	leader.Handle(s.opts.Router, consumersOp, func(_ context.Context, _ leader.Shard, topic string) (int, error) {
		q, term := s.queue(topic), s.control.Leader().Term
		if q == nil {
			return 0, nil
		}
		s.usage.touch(term, q)
		return s.usage.consumers(term, q), nil
	})
}

// changeUse applies the change of one use, with its consequences for the queue. REQUIRES: changing.
func (s *Service) changeUse(ctx context.Context, r *report) (known, stored bool, err error) {
	u, term := r.Uses[0], s.control.Leader().Term
	if known, err = s.usage.apply(term, r, true); !known || err != nil {
		return known, false, err
	}
	q := s.queue(u.Key.Topic)
	if q == nil {
		return true, false, nil
	}
	ranked := false
	if u.Key == q.consumerKey() {
		s.usage.touch(term, q)
		if ranked = !q.Ranked && u.Priority != 0; ranked {
			s.usage.recordRanking(term, q)
		}
		if ranked || q.AutoDelete && !q.WasUsed {
			q.WasUsed, q.Ranked = q.AutoDelete, q.Ranked || ranked
			if err := s.control.Records.Write(ctx, table.Put(q.Topic, *q)); err != nil {
				return true, false, err
			}
		}
	}
	stored, err = s.review(ctx, q.Topic)
	return true, stored || ranked, err
}

func (q *Queue) consumerKey() useKey { return useKey{Topic: q.Topic, ID: q.ID} }

// usage is what the leader of the control shard knows in one term about the use of queues, and when it has to look at them.
type usage struct {
	wake chan struct{}
	own  string // this node, which is alive however long it was silent

	mu        sync.Mutex // guards the following
	term      uint64
	began     time.Time // of the term
	nodes     map[string]*nodeUses
	users     map[useKey]*users
	touched   map[string]time.Time // of the queues that expire
	due       map[string]time.Time
	handovers map[string]time.Time // the earliest time for the next single active consumer
	created   map[int64]bool       // the queues from the first handoverTime of the term, of which no earlier leader has known uses
	reviewAll bool
}

type nodeUses struct {
	uses  map[uint64]*user
	heard time.Time
}

// lock locks the state, and empties it if it is of an earlier term.
func (u *usage) lock(term uint64) {
	u.mu.Lock()
	if u.nodes == nil || term > u.term {
		u.term, u.began, u.reviewAll, u.created, u.handovers = term, time.Now(), true, map[int64]bool{}, map[string]time.Time{}
		u.nodes, u.users, u.touched, u.due = map[string]*nodeUses{}, map[useKey]*users{}, map[string]time.Time{}, map[string]time.Time{}
	}
}

// apply takes a report. With checked, it refuses a consumer that conflicts with an exclusive one.
func (u *usage) apply(term uint64, r *report, checked bool) (known bool, _ error) {
	u.lock(term)
	defer u.mu.Unlock()
	if r.Complete {
		u.dropNode(r.Node, time.Time{})
		u.nodes[r.Node] = &nodeUses{uses: map[uint64]*user{}}
		u.signal()
	}
	n := u.nodes[r.Node]
	if n == nil {
		return false, nil
	}
	n.heard = time.Now()
	for _, now := range r.Uses {
		switch before, others := n.uses[now.Serial], u.users[now.Key]; {
		case now.Ended && before != nil:
			u.remove(n, before)
		case now.Ended || before != nil: // the report is a repeat
		case checked && others != nil && (now.Sole || others.list[0].Sole):
			return true, errExclusiveUse
		default:
			u.add(n, now)
		}
	}
	return true, nil
}

var errExclusiveUse = refusal.New(refusal.NoPermission, "the queue is in exclusive use")

// add begins a use of a node. REQUIRES: mu.
func (u *usage) add(n *nodeUses, now use) {
	if u.users[now.Key] == nil {
		u.users[now.Key] = &users{}
	}
	n.uses[now.Serial] = u.users[now.Key].add(now)
}

// remove ends a use of a node. REQUIRES: mu.
func (u *usage) remove(n *nodeUses, one *user) {
	all := u.users[one.Key]
	all.remove(one)
	delete(n.uses, one.Serial)
	if len(all.list) == 0 {
		delete(u.users, one.Key)
	}
}

// dropNode ends the uses of a node. No consumer succeeds a single active one of that node before notBefore. REQUIRES: mu.
func (u *usage) dropNode(node string, notBefore time.Time) {
	n := u.nodes[node]
	if n == nil {
		return
	}
	for _, one := range n.uses {
		if u.users[one.Key].active == one {
			u.handovers[one.Key.Topic] = notBefore
		}
		u.remove(n, one)
		u.due[one.Key.Topic], u.touched[one.Key.Topic] = time.Now(), time.Now()
	}
	delete(u.nodes, node)
}

func (u *usage) consumers(term uint64, q *Queue) int {
	u.lock(term)
	defer u.mu.Unlock()
	if all := u.users[q.consumerKey()]; all != nil {
		return len(all.list)
	}
	return 0
}

func (u *usage) recordRanking(term uint64, q *Queue) {
	u.lock(term)
	defer u.mu.Unlock()
	if all := u.users[q.consumerKey()]; all != nil {
		all.rankedAt = time.Now()
	}
}

func (u *usage) recordCreation(term uint64, q *Queue) {
	u.lock(term)
	defer u.mu.Unlock()
	delete(u.touched, q.Topic)
	if time.Since(u.began) < handoverTime {
		u.created[q.ID] = true
	}
}

func (u *usage) touch(term uint64, q *Queue) {
	if q.Settings.Expires != nil {
		u.lock(term)
		defer u.mu.Unlock()
		u.touched[q.Topic] = time.Now()
	}
}

// isOver reports whether a queue has to be deleted. If that may be so later without another event, it schedules a review.
func (u *usage) isOver(term uint64, q *Queue, clustered bool) bool {
	u.lock(term)
	defer u.mu.Unlock()
	var end time.Time
	switch idle := u.users[q.consumerKey()] == nil; {
	case q.Exclusive && u.users[useKey{Topic: q.Topic, Connection: q.Owner}] == nil, q.AutoDelete && q.WasUsed && idle:
	case q.Settings.Expires != nil && idle:
		if _, ok := u.touched[q.Topic]; !ok {
			u.touched[q.Topic] = time.Now()
		}
		end = u.touched[q.Topic].Add(milliseconds(*q.Settings.Expires))
	default:
		return false
	}
	if reported := u.began.Add(nodeTimeout); clustered && !u.created[q.ID] && end.Before(reported) {
		end = reported
	}
	if end.After(time.Now()) {
		u.due[q.Topic] = end
		u.signal()
		return false
	}
	return true
}

func (u *usage) forget(topic string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.touched, topic)
	delete(u.handovers, topic)
}

// clear frees the state of a node that does not lead.
func (u *usage) clear() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.nodes, u.users, u.touched, u.due, u.created, u.handovers = nil, nil, nil, nil, nil, nil
}

// schedule asks for the review of a queue. A node that does not lead ignores it, and a new term begins with the review of all queues.
func (u *usage) schedule(topic string) { u.scheduleAt(topic, time.Now()) }

func (u *usage) scheduleAt(topic string, at time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.due != nil {
		u.due[topic] = at
		u.signal()
	}
}

func (u *usage) signal() {
	select {
	case u.wake <- struct{}{}:
	default:
	}
}

// takeDue drops the silent nodes, and returns the queues that are to be reviewed now, or that all are.
func (u *usage) takeDue(term uint64) (topics []string, all bool) {
	u.lock(term)
	defer u.mu.Unlock()
	for node, n := range u.nodes {
		if node != u.own && time.Since(n.heard) >= nodeTimeout {
			u.dropNode(node, n.heard.Add(handoverTime))
		}
	}
	now := time.Now()
	maps.DeleteFunc(u.due, func(topic string, at time.Time) bool {
		if !at.After(now) {
			topics = append(topics, topic)
		}
		return !at.After(now)
	})
	all, u.reviewAll = u.reviewAll, false
	return topics, all
}

// nextDue returns when takeDue may have something to do; ok is false if nothing is planned.
func (u *usage) nextDue() (next time.Time, ok bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	consider := func(at time.Time) {
		if !ok || at.Before(next) {
			next, ok = at, true
		}
	}
	for node, n := range u.nodes {
		if node != u.own {
			consider(n.heard.Add(nodeTimeout))
		}
	}
	for _, at := range u.due {
		consider(at)
	}
	return next, ok
}
