package graph

import (
	"cmp"
	"errors"
	"sync"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// Replica keeps a graph equal to this node's replica of the control shard. It is safe for concurrent use.
type Replica struct {
	control *broker.Broker
	users   func(name string) (access.User, bool)

	mu      sync.Mutex // guards the following
	graph   *Graph
	changed [2]<-chan struct{} // of the tables, since the graph was updated; nil before the first update
	next    int64              // in the journal
}

// NewReplica creates a replica. users is [access.Service.Lookup].
func NewReplica(control *broker.Broker, users func(name string) (access.User, bool)) *Replica {
	r := &Replica{control: control, users: users, graph: New()}
	r.graph.unseal = r.Unseal
	return r
}

// UseTypedHeaders lets selectors see the types of headers. Call it before the replica is used.
func (r *Replica) UseTypedHeaders(typed TypedHeaders) { r.graph.typed = typed }

// Graph returns the graph with all changes that the node has applied.
func (r *Replica) Graph() *Graph {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.changed[0] != nil {
		select {
		case <-r.changed[0]:
		case <-r.changed[1]:
		default:
			return r.graph
		}
	}
	r.update()
	return r.graph
}

// update reads the records that the journal lists, or all if the journal is too short. REQUIRES: mu.
func (r *Replica) update() {
	store, first := r.control.Records, r.changed[0] == nil
	r.changed = [2]<-chan struct{}{Exchanges.Changed(store), Bindings.Changed(store)}
	keys, next, complete := r.control.ChangedRecords(r.next)
	exchanges, bindings := keys[string(Exchanges)], keys[string(Bindings)]
	r.next = next
	if first || !complete {
		exchanges, bindings = Exchanges.Keys(store), Bindings.Keys(store)
		for _, e := range r.graph.Exchanges() {
			exchanges = append(exchanges, e.Name)
		}
		for _, b := range r.graph.Bindings("") {
			bindings = append(bindings, b.Name)
		}
	}
	for _, name := range exchanges {
		if row, ok := Exchanges.Get(store, name); ok {
			r.graph.SetExchange(name, &row.Value)
		} else {
			r.graph.SetExchange(name, nil)
		}
	}
	for _, name := range bindings {
		if row, ok := Bindings.Get(store, name); ok {
			r.graph.SetBinding(name, &row.Value, row.Version)
		} else {
			r.graph.SetBinding(name, nil, 0)
		}
	}
}

// ErrPaused is why a paused binding does not act.
var ErrPaused = errors.New("is paused")

// Check returns why a binding may not act now, or nil.
func (r *Replica) Check(b *Binding) error {
	switch {
	case b.Paused:
		return ErrPaused
	case b.broken != nil:
		return b.broken
	}
	return r.CheckRow(&b.Row)
}

// CheckRow returns why a binding is stopped, or nil. No change of users or rules stops a declared one.
func (r *Replica) CheckRow(b *Row) error {
	switch {
	case b == &DueBinding.Row:
		return nil
	case b.Declared:
		return r.checkApproved(b)
	}
	return r.CheckCreator(b)
}

// CheckCreator refuses a binding whose creator may not read the source or write the destination.
func (r *Replica) CheckCreator(b *Row) error {
	id, err := r.Identity(&b.Creator)
	if err != nil {
		return err
	}
	if !b.Declared || !r.permitsEnds(id, b) { // observing would list a declared binding, which goes on when authentication is required
		id.Binding = b.Name
		by := &broker.Caller{Identity: id}
		if err := r.control.Admit(by, admission.Consume, b.From.Resource()); err != nil {
			return err
		}
		if err := r.control.Admit(by, admission.Send, b.To.Resource()); err != nil {
			return err
		}
	}
	return r.checkApproved(b)
}

// CreatorMayBind reports whether the creator of a binding has the rights for it: now or, with strict, once authentication is required.
func (r *Replica) CreatorMayBind(b *Row, strict bool) bool {
	id, err := r.Identity(&b.Creator)
	id.Strict = id.Strict || strict
	return err == nil && r.permitsEnds(id, b)
}

func (r *Replica) permitsEnds(id admission.Identity, b *Row) bool {
	by := &broker.Caller{Identity: id}
	return r.control.Permits(by, admission.Consume, b.From.Resource()) && r.control.Permits(by, admission.Send, b.To.Resource())
}

var server = broker.ServerCaller()

func (r *Replica) checkApproved(b *Row) error {
	return cmp.Or(r.control.Admit(server, admission.Use, b.From.Resource()), r.control.Admit(server, admission.Use, b.To.Resource()))
}

// Sender returns the identity with which a binding stores its copies.
func (r *Replica) Sender(b *Binding) (admission.Identity, error) {
	if b.Declared {
		return r.Granted(&b.Creator), nil
	}
	id, err := r.Identity(&b.Creator)
	id.Binding = b.Name
	return id, err
}

// Granted returns the identity for what belongs to a queue. It names the creator while that user exists, for the user's rate limit, and for a
// leader of release 1.0, which checks the rights again.
func (r *Replica) Granted(c *Creator) admission.Identity {
	id, err := r.Identity(c)
	if err != nil {
		id = admission.Identity{Protocol: admission.Binding}
	}
	id.Granted = true
	return id
}

// Identity returns the identity that has the current rights of a creator.
func (r *Replica) Identity(c *Creator) (admission.Identity, error) {
	id := admission.Identity{Protocol: admission.Binding, User: c.User, From: c.Address, Strict: c.ByKey}
	if c.User == "" {
		return id, nil
	}
	switch u, ok := r.users(c.User); {
	case !ok || !u.Created.Equal(c.Since):
		return id, refusal.New(refusal.NoPermission, "its creator %s was removed", c.User)
	case u.Disabled:
		return id, refusal.New(refusal.NoPermission, "its creator %s is disabled", c.User)
	case u.IsAdministrator() || !c.ByKey && !u.IsService():
		id.Role = u.Role
	}
	return id, nil
}

// Owner returns the person who answers for the bindings of a creator.
func (r *Replica) Owner(c *Creator) string {
	u, _ := r.users(c.User)
	return cmp.Or(u.Owner, u.Name)
}

// Resource returns the node as rules know it.
func (n Node) Resource() admission.Resource {
	if name, ok := n.Exchange(); ok {
		return admission.Exchange.Named(name)
	}
	return admission.Topic.Named(string(n))
}
