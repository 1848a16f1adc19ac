package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Op names an operation with its types. The name and the fields of In and Out are part of the protocol between nodes: neighbouring releases ignore
// fields that they do not know. An operation must not change its input.
type Op[In, Out any] struct {
	Name       string
	Repeatable bool // it may run twice, so it is repeated if its outcome is unknown
	Large      bool // its result may have messages, so both nodes count the memory
}

// Target says where an operation runs, and for whom.
type Target struct {
	Shard    string // "": the operation is for a node
	Identity broker.Identity
	Session  string    // of the gateway, if the caller has one
	Callback *Callback `cbor:"-"` // takes the operation's questions; may be nil
	// Linger has a cancelled call wait a moment for its answer, for a caller that must undo what the operation has done.
	Linger bool `cbor:"-"`
}

// Shard is the context that an operation's handler gets at the leader. For an operation on a node, Broker is nil.
type Shard struct {
	*broker.Broker
	Name     string
	Caller   *broker.Caller
	Session  string
	Callback *Callback
}

// header is the part of a call that precedes its input.
type header struct {
	Op       string
	Term     uint64 // in which the caller knows the leader; 0: any
	Reserves bool   `cbor:",omitempty"` // the caller wants to be asked before a large result is sent
	Target
}

// A decoder stores an input in what its argument points to.
type decoder func(in any) error

// handler is an operation without its types.
type handler struct {
	decode func(decoder) (any, error)
	run    func(context.Context, Shard, any) (any, error)
}

func decodeAs[In any](decode decoder) (any, error) {
	var in In
	err := decode(&in)
	return in, err
}

// Handle registers the handler of an operation. It must be called before the router serves.
func Handle[In, Out any](r *Router, op Op[In, Out], run func(context.Context, Shard, In) (Out, error)) {
	if _, taken := r.handlers[op.Name]; taken {
		panic("leader: two operations are named " + op.Name)
	}
	r.handlers[op.Name] = handler{decodeAs[In], func(ctx context.Context, s Shard, in any) (any, error) { return run(ctx, s, in.(In)) }}
}

// Call runs the operation at the leader of a shard by the rule of [Router.Do], for [CallTime] at most.
func (op Op[In, Out]) Call(ctx context.Context, r *Router, to Target, in In) (out Out, err error) {
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	err = r.Do(ctx, to.Shard, op.Repeatable, func(ctx context.Context, l broker.Leader) (err error) {
		out, err = op.Attempt(ctx, r, to, l, in)
		return err
	})
	return out, err
}

// Attempt runs the operation once, at a leader that [Router.Do] has named. Without Target.Shard, l names any node.
func (op Op[In, Out]) Attempt(ctx context.Context, r *Router, to Target, l broker.Leader, in In) (out Out, err error) {
	h := header{Op: op.Name, Term: l.Term, Target: to}
	if !l.Here {
		h.Reserves = op.Large
		err = r.callNode(ctx, l.ID, h, in, &out)
		return out, err
	}
	result, err := r.run(ctx, &h, in)
	out, _ = result.(Out) // there is none if the operation has not run
	return out, err
}

// Each calls f for some shards or nodes at once, and returns the results in their order.
func Each[K, Out any](keys []K, f func(K) (Out, error)) ([]Out, []error) {
	outs, errs := make([]Out, len(keys)), make([]error, len(keys))
	var running panics.Group
	defer running.Wait()
	for i, key := range slices.Backward(keys) {
		if i == 0 {
			outs[i], errs[i] = f(key)
		} else {
			running.Go(func() { outs[i], errs[i] = f(key) })
		}
	}
	return outs, errs
}

// serve runs a call of another node. It believes the identity in the header.
func (r *Router) serve(ctx context.Context, h *header, decode decoder) (any, error) {
	if h.Identity.Protocol == "" && !h.Identity.Addr.IsValid() { // older releases name no protocol when a node acts by itself
		h.Identity.Protocol = admission.Server
	}
	op, ok := r.handlers[h.Op]
	if !ok {
		return nil, refusal.New(refusal.Unsupported, "a node does not know the operation %s: run the same release of metaq everywhere", h.Op)
	}
	in, err := op.decode(decode)
	if err != nil {
		return nil, fmt.Errorf("read the input of %s: %w", h.Op, err)
	}
	return r.run(ctx, h, in)
}

var errPanic = errors.New("the request failed in the server: see its log")

// run runs an operation on this node, if the node leads the shard in the term of the call.
func (r *Router) run(ctx context.Context, h *header, in any) (out any, err error) {
	defer func() {
		if p := recover(); p != nil {
			r.opts.Log.Error("an operation has panicked", "operation", h.Op, "shard", h.Shard, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
			err = errPanic
		}
	}()
	s := Shard{Name: h.Shard, Caller: &broker.Caller{Identity: h.Identity}, Session: h.Session, Callback: h.Callback}
	if h.Shard != "" {
		b, release := r.borrow(h.Shard)
		defer release()
		if b == nil {
			return nil, refusal.ErrFollower
		}
		l := b.Leader()
		if !l.Here || r.Clustered() && l.Term != cmp.Or(h.Term, l.Term) {
			return nil, refusal.ErrFollower
		}
		s.Broker, ctx = b, b.InTerm(ctx, l.Term)
	}
	out, err = r.handlers[h.Op].run(ctx, s, in)
	if err != nil && r.Clustered() {
		err = classify(ctx, h.Shard, err)
	}
	return out, err
}

// Callback takes the questions that a running operation asks its caller.
type Callback struct {
	decode func(decoder) (any, error) // nil where the caller is on another node
	ask    func(ctx context.Context, question, answer any) error
}

// NewCallback creates a callback. f is called only until the operation returns, by as many goroutines as ask.
func NewCallback[Q, A any](f func(context.Context, Q) (A, error)) *Callback {
	return &Callback{decodeAs[Q], func(ctx context.Context, question, answer any) error {
		a, err := f(ctx, question.(Q))
		switch answer := answer.(type) {
		case *A:
			*answer = a
		case *any: // for another node
			*answer = a
		}
		return err
	}}
}

// Ask calls the callback of an operation's caller, and waits for the answer.
func Ask[A any](ctx context.Context, c *Callback, question any) (answer A, err error) {
	err = c.ask(ctx, question, &answer)
	return answer, err
}
