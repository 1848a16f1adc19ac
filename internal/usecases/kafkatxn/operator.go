package kafkatxn

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
)

// Transaction describes an open transaction for an operator.
type Transaction struct {
	ID       string    `json:"transactional_id"`
	State    string    `json:"state" enum:"open,committing,aborting" doc:"A decided transaction is listed until all its shards have stored the decision."`
	User     string    `json:"user,omitempty"`
	Began    time.Time `json:"began"`
	Deadline time.Time `json:"deadline" doc:"When the server aborts it, unless it is decided."`
	Messages int64     `json:"messages"`
	Topics   []string  `json:"topics" doc:"Those whose consumers wait for it."`
}

// The states of a [Transaction].
const (
	ShownOpen       = "open"
	ShownCommitting = "committing"
	ShownAborting   = "aborting"
)

var shownStates = map[State]string{Ongoing: ShownOpen, PrepareCommit: ShownCommitting, PrepareAbort: ShownAborting}

// Ref names a transactional ID, which may have any characters.
type Ref struct {
	ID    string    `json:"transactional_id" minLength:"1" maxLength:"1024"`
	Began time.Time `json:"began,omitzero" doc:"As it was listed. A later transaction of the same ID is then not aborted."`
}

type begunTransaction struct {
	ID    string
	Began int64 // ms; 0: any
}

var (
	listOp  = leader.Op[struct{}, []Listed]{Name: "list-kafka-transactions", Repeatable: true, Large: true}
	abortOp = leader.Op[string, struct{}]{Name: "abort-kafka-transaction"}
	// abortBegunOp has a name of its own, so that a node which would ignore the time refuses it.
	abortBegunOp = leader.Op[begunTransaction, struct{}]{Name: "abort-begun-kafka-transaction"}
)

func (s *Service) handleOperators() {
	handle(s, listOp, func(_ context.Context, c *Coordinator, _ *broker.Caller, _ struct{}) ([]Listed, error) {
		return c.List(func(r *Row) bool { return r.State.IsOpen() }), nil
	})
	abort := func(ctx context.Context, c *Coordinator, by *broker.Caller, t begunTransaction) (done struct{}, _ error) {
		change := audit.Change{Action: "abort", Kind: "kafka-transaction", Name: t.ID}
		return done, c.control.Audit.Do(ctx, by, &change, func(ctx context.Context) error { return c.abortFor(ctx, t.ID, t.Began) })
	}
	handle(s, abortBegunOp, abort)
	handle(s, abortOp, func(ctx context.Context, c *Coordinator, by *broker.Caller, id string) (struct{}, error) {
		return abort(ctx, c, by, begunTransaction{ID: id})
	})
}

// Open lists the open transactions, the oldest first, and the shards that have not answered.
func (s *Service) Open(ctx context.Context, by *broker.Caller) (list []Transaction, missing []string, _ error) {
	if err := s.control.Admit(by, admission.View, admission.Producer.Any()); err != nil {
		return nil, nil, err
	}
	rows, err := listOp.Call(ctx, s.router, asServer(s.router.Control()), struct{}{})
	if err != nil && !refusal.Is(err, refusal.Unsupported) { // an older release has no transactions
		return nil, []string{s.router.Control()}, ctx.Err()
	}
	list, index := make([]Transaction, len(rows)), map[[2]int64]int{}
	for i := range rows {
		r := &rows[i]
		list[i], index[[2]int64{r.Writer, r.Serial}] = describe(r), i
	}
	shards := s.router.Shards()
	found, errs := leader.Each(shards, func(shard string) ([]broker.OpenTransaction, error) {
		return openOp.Call(ctx, s.router, asServer(shard), 0)
	})
	for i, open := range found {
		if errs[i] != nil && !refusal.Is(errs[i], refusal.Unsupported) {
			missing = append(missing, shards[i])
		}
		for k := range open {
			if at, ok := index[[2]int64{open[k].Producer, open[k].Serial}]; ok { // others have begun since
				list[at].add(&open[k])
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Transaction) int { return a.Began.Compare(b.Began) }) // the rows are in the order of their IDs
	return list, missing, nil
}

func describe(r *Listed) Transaction {
	began := time.UnixMilli(r.Began).UTC()
	return Transaction{ID: r.ID, State: shownStates[r.State], User: r.User, Began: began, Deadline: began.Add(millis(r.Timeout)), Topics: []string{}}
}

func (t *Transaction) add(o *broker.OpenTransaction) {
	t.Messages += o.Messages
	for _, q := range o.Queues {
		if i, found := slices.BinarySearch(t.Topics, q.Topic); !found {
			t.Topics = slices.Insert(t.Topics, i, q.Topic)
		}
	}
}

// Abort aborts the open transaction of a transactional ID on behalf of its producer.
func (s *Service) Abort(ctx context.Context, by *broker.Caller, ref Ref) (err error) {
	if err := s.control.Admit(by, admission.Intervene, admission.Producer.Any()); err != nil {
		return err
	}
	to := leader.Target{Shard: s.router.Control(), Identity: by.Identity}
	if ref.Began.IsZero() {
		_, err = abortOp.Call(ctx, s.router, to, ref.ID)
	} else {
		_, err = abortBegunOp.Call(ctx, s.router, to, begunTransaction{ref.ID, ref.Began.UnixMilli()})
	}
	return err
}

func (c *Coordinator) abortFor(ctx context.Context, id string, began int64) error {
	var completed <-chan struct{}
	err := c.update(ctx, id, true, func(t *transaction) error {
		switch {
		case t == nil || !t.State.IsOpen():
			return refusal.New(refusal.NoTransaction, "the transactional ID %.200q has no open transaction", id)
		case began != 0 && t.Began != began:
			return refusal.New(refusal.Conflict, "that transaction of %.200q has ended, and its producer has begun another", id)
		case t.State == PrepareCommit:
			return refusal.New(refusal.Conflict, "the transaction of %.200q is committed, and only waits for a shard", id)
		case t.State == Ongoing:
			c.abort(t, ByOperator)
		}
		completed = t.completed
		return nil
	})
	ctx, cancel := context.WithTimeout(ctx, completionWait)
	defer cancel()
	c.await(ctx, completed)
	return err
}
