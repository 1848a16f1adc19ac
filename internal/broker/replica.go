package broker

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Only the leader of a shard serves requests. Its features treat a takeover like a restart of a single node: they discard their in-memory
// state and read the views again, and clients register again.

// Leader describes the shard's leader, as far as a replica knows.
type Leader struct {
	ID   uint64 // 0: no leader is known, or this node has not taken over yet
	Term uint64
	Here bool // this node is the leader
	// Changed is closed when this is out of date.
	Changed <-chan struct{}
}

// Duty is a task from outside the broker that runs whenever this replica leads.
type Duty struct {
	// Begin is called before the first request is served. After an error it is called again.
	Begin func(context.Context) error
	// Run runs until its context ends, with the leadership.
	Run func(context.Context) error
}

// replica is the additional state of a broker whose shard is replicated.
type replica struct {
	id     uint64
	leader atomic.Pointer[Leader]
	duties []Duty
	checks leadChecks

	changed chan struct{} // of leader; belongs to follow
	wake    chan struct{}
}

func newReplica(id uint64) *replica {
	r := &replica{id: id, checks: leadChecks{lock: make(chan struct{}, 1)}, changed: make(chan struct{}), wake: make(chan struct{}, 1)}
	r.leader.Store(&Leader{Changed: r.changed})
	return r
}

// Leader returns the current leader. A broker without replicas is always the leader.
func (b *Broker) Leader() Leader {
	if b.replica == nil {
		return Leader{ID: 1, Term: b.store.Term(), Here: true}
	}
	return *b.replica.leader.Load()
}

// InTerm returns a context whose writes are refused unless this node leads in the given term.
func (b *Broker) InTerm(ctx context.Context, term uint64) context.Context {
	return b.store.InTerm(ctx, term)
}

// AddDuty adds a duty to a replica, before Run.
func (b *Broker) AddDuty(d Duty) { b.replica.duties = append(b.replica.duties, d) }

// announce publishes the leader if it has changed.
func (r *replica) announce(id, term uint64) {
	if was := r.leader.Load(); was.ID == id && (was.Term == term || id == 0) {
		return
	}
	old := r.changed
	r.changed = make(chan struct{})
	r.leader.Store(&Leader{ID: id, Term: term, Here: id == r.id, Changed: r.changed})
	close(old)
}

// follow begins and ends the leaderships of this node, and announces those of others, until ctx ends.
func (b *Broker) follow(ctx context.Context) error {
	r, sh := b.replica, b.store.Shard
	var own *leadership
	for {
		changed := sh.StatusChanged()
		status := sh.Status() // it knows of a lost election also while the disk hangs

		// Asked once: a stop that came between two looks would wait for duties that nobody has ended.
		stopped := ctx.Err() != nil
		leads := !stopped && status.Leader == r.id && sh.LeadingTerm() == status.Term
		if own != nil && (!leads || own.term != status.Term) {
			b.store.Serve(0)
			b.polls.Wake()
			own.end()
		}
		if leads && (own == nil || own.term != status.Term) {
			own = b.lead(ctx, status.Term, own)
		}
		switch {
		case stopped:
			r.announce(0, 0)
			own.wait()
			return nil
		case status.Leader != r.id:
			r.announce(status.Leader, status.Term)
		case !leads || !own.ready.Load():
			r.announce(0, 0)
		case b.store.Term() != own.term:
			b.store.Serve(own.term)
			r.announce(r.id, own.term)
		}
		select {
		case <-ctx.Done():
		case <-r.wake:
		case <-changed:
		}
	}
}

// lastCommitTime is how long the duties of a stopping leader may wait for their last entries to commit.
const lastCommitTime = time.Second

// abandonAfter ends all waits for commits lastCommitTime after ctx, or when done is called.
func (b *Broker) abandonAfter(ctx context.Context) (done func()) {
	running, end := context.WithCancel(context.Background())
	var waiting sync.WaitGroup
	waiting.Go(func() {
		<-ctx.Done()
		period.Sleep(running, lastCommitTime)
		b.store.Shard.Abandon()
	})
	return func() {
		end()
		waiting.Wait()
	}
}

// leadership is one term in which this node leads.
type leadership struct {
	term  uint64
	ready atomic.Bool // it has taken over
	end   context.CancelFunc
	work  errgroup.Group
}

// wait waits for the duties of a leadership that has ended, if there was one.
func (l *leadership) wait() {
	if l != nil {
		_ = l.work.Wait() // duties log their errors, and go on
	}
}

// lead takes over, and then does the leader's duties, in the background.
func (b *Broker) lead(ctx context.Context, term uint64, last *leadership) *leadership {
	ctx, end := context.WithCancel(b.store.InTerm(context.WithoutCancel(ctx), term))
	l := &leadership{term: term, end: end}
	l.work.Go(func() error {
		last.wait()
		for err := b.takeOver(ctx); err != nil; err = b.takeOver(ctx) {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(time.Second):
				b.store.Log.Warn("this node was elected but cannot serve yet", "term", term, "error", err)
			}
		}
		l.ready.Store(true)
		select {
		case b.replica.wake <- struct{}{}:
		default:
		}
		for _, run := range b.leaderDuties() {
			l.work.Go(func() error { return run(ctx) })
		}
		for _, d := range b.replica.duties {
			l.work.Go(func() error { return d.Run(ctx) })
		}
		return nil
	})
	return l
}

// takeOver brings the features' in-memory state in line with the log, after all entries of earlier leaders are applied. Timers, pops and
// transactions need nothing, because their state belongs to a term or a batch.
func (b *Broker) takeOver(ctx context.Context) error {
	if err := b.Clients.Locks.TakeOver(ctx, b.owners); err != nil {
		return err
	}
	b.Clients.TakeOver()
	b.senders.TakeOver()
	b.lite.Reset()
	b.Breakers.TakeOver()
	b.retention.TrimIfStale() // or the starts of the queues could move back
	b.pulling.TakeOver(ctx)
	if err := b.Registry.EnsureSystem(ctx); err != nil {
		return fmt.Errorf("make system topics: %w", err)
	}
	for _, d := range b.replica.duties {
		if err := d.Begin(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Term returns the Raft term in which this replica serves the current pass. If it is 0, protocol handlers have to forward requests to the
// leader.
func (l *Loop) Term() uint64 { return l.pass.tx.Term }

// refuseIfFollower refuses a request if this replica does not lead, and reports whether it did so.
func (l *Loop) refuseIfFollower(to Reply) bool {
	if l.b.replica == nil || l.Term() != 0 {
		return false
	}
	to.refuse(refusal.ErrFollower)
	return true
}

// enterTerm refuses the requests that have been waiting since another term.
func (l *Loop) enterTerm(term uint64) {
	if term == l.term {
		return
	}
	l.term = term
	l.refuseDelayed()
	for conn := range l.parked {
		for _, w := range l.waiters(conn) {
			w.end()
			w.slot().to.refuse(refusal.ErrFollower)
		}
	}
}
