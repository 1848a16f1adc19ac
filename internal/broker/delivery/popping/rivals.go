package popping

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/clients"
)

// Members that pop have one offset for all, also where they differ. A pop stops in front of a message that it does not want and another
// connected member does; that one's next pop takes it. A worker has no connection, so it counts as a member for a while after each request.

const (
	// workerGrace is how long a worker counts after its wait and its invisible time, and maxWorkerTime limits the latter.
	workerGrace, maxWorkerTime = 30 * time.Second, 10 * time.Minute
	maxWorkers                 = 64
)

// worker stands for all workers of a group that have one filter.
type worker struct {
	clients.Subscription
	until atomic.Int64 // ms
}

// workerList does not change. A popper gets a new one when a filter comes or goes.
type workerList []*worker

func (l *workerList) all() workerList {
	if l == nil {
		return nil
	}
	return *l
}

func (w *worker) is(r *Request) bool {
	return w.Expression == string(r.Expression) && w.Type == string(r.ExpressionType)
}

// workersAt returns the workers that still count, after it has recorded the request of a worker. q may be nil.
func (w *popper) workersAt(now int64, q *attempt) *workerList {
	list, records := w.workers.Load(), q != nil && q.Worker && q.Only == Take
	var until int64
	if records {
		until = now + (q.Wait + workerGrace).Milliseconds() + min(q.Invisible, maxWorkerTime.Milliseconds())
		if i := slices.IndexFunc(list.all(), func(one *worker) bool { return one.is(q.Request) }); i >= 0 {
			(*list)[i].until.Store(max(until, (*list)[i].until.Load()))
			records = false
		}
	}
	gone := func(one *worker) bool { return one.until.Load() <= now }
	if !records && !slices.ContainsFunc(list.all(), gone) {
		return list
	}
	next := slices.DeleteFunc(slices.Clone(list.all()), gone)
	if records {
		slices.SortFunc(next, func(a, b *worker) int { return cmp.Compare(b.until.Load(), a.until.Load()) })
		added := &worker{Subscription: clients.Subscription{Type: string(q.ExpressionType), Expression: string(q.Expression), Filter: q.filter}}
		added.until.Store(until)
		next = append(next[:min(len(next), maxWorkers-1)], added)
	}
	if !w.workers.CompareAndSwap(list, &next) {
		return w.workersAt(now, q)
	}
	return &next
}

// HasWorker reports whether a worker of a group counts for a topic.
func (s *Service) HasWorker(group, topic string) bool {
	w := s.poppers.look(group, topic)
	return w != nil && len(w.workersAt(s.store.Now(), nil).all()) > 0
}

// findRivals sets the filters of the others that pop the topic. A pop without a filter has no rivals, because it passes over nothing.
func (p *Pass) findRivals(q *attempt) {
	q.split = p.clients.Role(q.Client, q.group.Name).Split
	q.workers = q.by.workersAt(p.store.Now(), q)
	if q.filter.All() || q.Only != Take {
		return
	}
	for _, s := range p.rivalSubscriptions(q) {
		q.rivals = append(q.rivals, &s.Filter)
	}
}

// rivalSubscriptions are those of the other members and workers that pop the topic.
func (p *Pass) rivalSubscriptions(q *attempt) (list []*clients.Subscription) {
	role := p.clients.Role(q.Client, q.group.Name)
	for _, g := range role.Split.All() {
		if g.Name != role.Name && g.Reads(q.Topic) {
			list = append(list, g.Consumer.Of(q.Topic))
		}
	}
	if q.Worker && role.Split == nil {
		if s := p.clients.SubscriptionOf(q.group.Name, q.dest.Config.Name); s != nil {
			list = append(list, s)
		}
	}
	for _, w := range q.workers.all() {
		if !w.is(q.Request) {
			list = append(list, &w.Subscription)
		}
	}
	return list
}

// hasRivals reports whether another pop may have stopped in front of the messages that this one takes.
func (p *Pass) hasRivals(q *attempt) bool {
	workers := q.workers.all()
	return q.split != nil || len(workers) > 1 || len(workers) == 1 && !workers[0].is(q.Request) || q.Worker && p.clients.Size(q.group.Name) > 0
}
