package kafkatxn

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	// maxWait bounds a request. It is shorter than the clients' timeouts, so that they get an answer and repeat the request.
	maxWait = 10 * time.Second
	// loadGrace is the least time that a new coordinator leaves the producer of an open transaction.
	loadGrace = 10 * time.Second
	// maxQueued is the number of unstored changes from which requests are refused.
	maxQueued = 100_000
)

// The refusals that clients act on. Package kafka finds their codes by reason and detail.
var (
	errUnknownProducer = refusal.New(refusal.NotFound, "the transactional ID has expired, or does not have this producer ID")
	errNotOpen         = refusal.New(refusal.NoTransaction, "the producer has no open transaction with this partition or group")
	errEnding          = refusal.New(refusal.Busy, "the producer's last transaction has not ended in all shards yet")
	errNotStored       = refusal.New(refusal.Unavailable, "the coordinator has not stored the change yet: repeat the request")
)

// Coordinator coordinates transactions during one term of the control shard's leader. It is safe for concurrent use.
type Coordinator struct {
	*Service
	term   uint64
	life   context.Context //nolint:containedctx // it ends with the term
	end    context.CancelFunc
	tasks  panics.Tasks
	writer *records.Writer

	mu           sync.Mutex // guards the following, each transaction, and the start of tasks
	all          map[string]*transaction
	byUser       map[string]*list.List        // of *transaction, the least recently used first
	pending      map[string]map[Partition]int // how many transactions have an offset of a group
	pendingBytes int
}

// transaction is a transactional ID with its last transaction.
type transaction struct {
	Row
	id          string
	offsets     map[string]storedOffset // by key
	offsetBytes int

	stored    <-chan struct{} // closed when the last change is stored; may be nil
	completed chan struct{}   // closed when the decision has reached all shards; nil unless the transaction is ending
	timeout   *time.Timer     // nil unless the transaction is ongoing
	element   *list.Element   // in byUser
}

// Request names the producer that makes a request.
type Request struct {
	ID       string
	Producer Producer
	Caller   *broker.Caller `cbor:"-"`
}

func newCoordinator(ctx context.Context, s *Service, term uint64) *Coordinator {
	c := &Coordinator{
		Service: s, term: term, writer: records.NewWriter(s.control.Records),
		all: map[string]*transaction{}, byUser: map[string]*list.List{}, pending: map[string]map[Partition]int{},
	}
	c.life, c.end = context.WithCancel(s.control.InTerm(ctx, term))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.load()
	c.spawn(func() {
		c.writer.Run(c.life, func(err error) {
			c.opts.Log.Warn("Kafka's transactions wait, because the control shard cannot store their state", "error", err)
		})
	})
	c.spawn(c.maintain)
	return c
}

// load reads the tables, and resumes what an earlier coordinator has begun. REQUIRES: mu.
func (c *Coordinator) load() {
	var loaded []*transaction
	open := map[int64]*transaction{}
	for row := range rows.Ascend(c.control.Records, "") {
		t := &transaction{Row: row.Value, id: row.Key}
		loaded = append(loaded, t)
		if t.State.IsOpen() {
			open[t.Writer] = t
		}
	}
	for row := range offsetsRows.Ascend(c.control.Records, "") {
		if t := open[row.Value.Writer]; t != nil && t.Serial == row.Value.Serial {
			c.putOffset(t, row.Value)
		} else {
			c.writer.AddLazily(offsetsRows.Delete(row.Key))
		}
	}
	sortByUse(loaded)
	for _, t := range loaded {
		c.insert(t)
		switch timeout := millis(t.Timeout); {
		case t.State == Ongoing:
			c.startTimeout(t, min(max(timeout-millis(c.now()-t.Began), loadGrace), timeout))
		case t.State.isEnding():
			c.startCompletion(t)
		}
	}
}

// close ends all waits and tasks.
func (c *Coordinator) close() {
	c.mu.Lock()
	c.end()
	for _, t := range c.all {
		t.stopTimeout()
	}
	c.mu.Unlock()
	c.tasks.Wait()
}

// spawn runs a function in the background, unless the coordinator is closed. REQUIRES: mu.
func (c *Coordinator) spawn(f func()) {
	if c.life.Err() == nil {
		c.tasks.Go(c.opts.Log, f)
	}
}

func (c *Coordinator) now() int64 { return c.control.Records.Now().UnixMilli() }

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// save queues the row of a transaction behind other changes. REQUIRES: mu.
func (c *Coordinator) save(t *transaction, before ...records.Change) {
	t.Updated = c.now()
	c.byUser[t.User].MoveToBack(t.element)
	t.stored = c.writer.Add(append(before, rows.Put(t.id, t.Row))...)
}

// change is a step of a request, which runs under the lock. t is nil for an unknown ID. After errEnding, the step is repeated once the
// transaction is complete.
type change func(t *transaction) error

// update runs a step, and returns when the transaction's state is stored. If nothing was written, a refusal is returned only after the
// coordinator has confirmed its lead. With confirm, that also holds for a success.
func (c *Coordinator) update(ctx context.Context, id string, confirm bool, step change) error {
	ctx, cancel := context.WithTimeout(c.control.InTerm(ctx, c.term), maxWait)
	defer cancel()
	for {
		if c.writer.Queued() >= maxQueued {
			return errNotStored
		}
		stored, completed, wrote, err := c.runStep(id, step)
		if errors.Is(err, errEnding) {
			if !c.await(ctx, completed) {
				return c.unlessClosed(err)
			}
			continue
		}
		if !c.await(ctx, stored) {
			return c.unlessClosed(errNotStored)
		}
		if !wrote && (confirm || err != nil) && c.control.ConfirmLead(ctx) != nil {
			return refusal.ErrFollower
		}
		return err
	}
}

func (c *Coordinator) runStep(id string, step change) (stored, completed <-chan struct{}, wrote bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.all[id]
	if t != nil {
		stored = t.stored
	}
	err = step(t)
	if t = c.all[id]; t == nil {
		return nil, nil, false, err
	}
	return t.stored, t.completed, t.stored != stored, err
}

// await reports whether a channel, which may be nil, was closed in time.
func (c *Coordinator) await(ctx context.Context, done <-chan struct{}) bool {
	if done == nil {
		return true
	}
	select {
	case <-done:
		return true
	case <-ctx.Done():
	case <-c.life.Done():
	}
	return false
}

func (c *Coordinator) unlessClosed(err error) error {
	if c.life.Err() != nil {
		return refusal.New(refusal.NotLeading, "this node no longer coordinates transactions")
	}
	return err
}

// admit checks the rules for a transactional ID, and returns the user who has to own the ID; "" if any may.
func (c *Coordinator) admit(r *Request) (owner string, _ error) {
	if r.ID == "" || len(r.ID) > MaxIDBytes {
		return "", refusal.New(refusal.InvalidParameter, "a transactional ID has 1 to %d bytes, not %d", MaxIDBytes, len(r.ID))
	}
	if c.control.RequiresAuthentication() {
		owner = r.Caller.User
	}
	return owner, c.control.Admit(r.Caller, admission.Send, admission.TransactionalID.Named(r.ID))
}

func (t *transaction) checkOwner(user string) error {
	if t == nil || user == "" || t.User == "" || t.User == user {
		return nil
	}
	return refusal.New(refusal.NoPermission, "the transactional ID %.200q belongs to another user: choose another ID, or take it over with the right "+
		"Update on TransactionalId:%.200s", t.id, t.id)
}

// check refuses any producer but the current one.
func (t *transaction) check(p Producer) error {
	switch {
	case t == nil || p.ID <= 0 || p.ID != t.Producer.ID && p.ID != t.Previous.ID:
		return errUnknownProducer
	case p != t.Producer:
		return t.fenced(p)
	}
	return nil
}

var abortCauses = map[Outcome]string{
	TimedOut: "it has exceeded transaction.timeout.ms", ByOperator: "an operator has asked for that",
	Interrupted: "a takeover, a recovery or a restore may have lost parts of it",
}

func (t *transaction) fenced(p Producer) error {
	text := "the transactional ID has a producer with another epoch"
	if cause := abortCauses[t.Outcome]; cause != "" && p == t.Previous {
		text = "the server has aborted the transaction, because " + cause
	}
	return &refusal.Error{Reason: refusal.Conflict, Detail: refusal.Fenced, Text: text}
}
