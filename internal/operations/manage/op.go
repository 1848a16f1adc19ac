package manage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/refusal"
)

// opTime bounds an operation.
const opTime = 28 * time.Second

// Shard is where an operation runs, and for whom.
type Shard struct {
	*broker.Broker
	Name   string
	Caller *broker.Caller
	m      *Service
}

func (s Shard) admin() *admin.Admin { return s.Admin(s.Caller) }

// Op is code that runs at the leader of a shard. In and Out travel as JSON, also between neighbouring releases. It checks no role.
type Op[In, Out any] struct {
	name string
	run  func(context.Context, Shard, In) (Out, error)
}

// ops has all operations by name. It does not change once the program is initialized.
var ops = map[string]Op[json.RawMessage, any]{}

// Define makes an operation. It is for the initializer of a package-level variable.
func Define[In, Out any](name string, run func(context.Context, Shard, In) (Out, error)) Op[In, Out] {
	if _, taken := ops[name]; taken {
		panic("manage: two operations are named " + name)
	}
	ops[name] = Op[json.RawMessage, any]{name, func(ctx context.Context, s Shard, raw json.RawMessage) (any, error) {
		var in In
		if err := json.Unmarshal(raw, &in); err != nil {
			return nil, err
		}
		return run(ctx, s, in)
	}}
	return Op[In, Out]{name, run}
}

// On runs the operation at one shard; "" names the only one.
func (op Op[In, Out]) On(ctx context.Context, m *Service, c *broker.Caller, shard string, in In) (out Out, err error) {
	if all := m.shards(); shard == "" && len(all) == 1 {
		shard = all[0]
	} else if !slices.Contains(all, shard) {
		return out, refusal.New(refusal.NotFound, "there is no shard %.100q, only %s", shard, strings.Join(all, ", "))
	}
	ctx, cancel := context.WithTimeout(ctx, opTime)
	defer cancel()
	for {
		var refused error
		here, err := m.Reach(ctx, shard, func(ctx context.Context, host string) error {
			a := answer{Out: &out}
			err := m.call(ctx, host, call{op.name, shard, c.Protocol, c.User, c.Token, c.Role, c.Addr, in}, &a)
			if a.Refusal != nil {
				refused = a.Refusal
			}
			return err
		})
		if here {
			out, err = op.here(ctx, m, c, shard, in)
		}
		if err = cmp.Or(err, refused); m.opts.Cluster == nil || !deposed(err) || !pause(ctx, retryPause) {
			return out, err
		}
	}
}

// here runs the operation at this node, if that leads the shard.
func (op Op[In, Out]) here(ctx context.Context, m *Service, c *broker.Caller, shard string, in In) (out Out, err error) {
	b, release := m.borrow(shard)
	defer release()
	if b == nil || !b.Leader().Here {
		return out, refusal.ErrFollower
	}
	return op.run(ctx, Shard{b, shard, c, m}, in)
}

// deposed says whether an operation has changed nothing because its node lost the lead.
func deposed(err error) bool {
	return is(err, refusal.Unavailable, refusal.NotLeading) && strings.Contains(refusal.Of(err).Text, refusal.Follower)
}

// All runs the operation at all shards at once, and names those that cannot answer. Shards that do not have the topic or group are left out. It
// fails if no shard answers, or if one refuses for another reason.
func (op Op[In, Out]) All(ctx context.Context, m *Service, c *broker.Caller, in In) (outs []Out, missing []string, err error) {
	return op.some(ctx, m, c, "", in)
}

// some is All, or the same for one shard if that is named.
func (op Op[In, Out]) some(ctx context.Context, m *Service, c *broker.Caller, only string, in In) (outs []Out, missing []string, err error) {
	shards := m.choose(only)
	results, errs := op.each(ctx, m, c, shards, in)
	var absent, silent error
	for i, err := range errs {
		switch {
		case err == nil:
			outs = append(outs, results[i])
		case isAbsent(err):
			absent = err
		case is(err, refusal.Unavailable, refusal.NotLeading):
			missing, silent = append(missing, shards[i]), err
		default:
			return nil, nil, err
		}
	}
	if len(outs) == 0 {
		return nil, missing, cmp.Or(silent, absent)
	}
	return outs, missing, nil
}

func isAbsent(err error) bool {
	return is(err, refusal.TopicNotFound, refusal.GroupNotFound, refusal.NoOffset, refusal.NoMessage)
}

// choose names one shard or, for "", all.
func (m *Service) choose(only string) []string {
	if only != "" {
		return []string{only}
	}
	return m.shards()
}

// each runs the operation at some shards at once: at the first in this goroutine.
func (op Op[In, Out]) each(ctx context.Context, m *Service, c *broker.Caller, shards []string, in In) ([]Out, []error) {
	outs, errs := make([]Out, len(shards)), make([]error, len(shards))
	var running sync.WaitGroup
	defer running.Wait()
	for i, name := range slices.Backward(shards) {
		if i == 0 {
			outs[i], errs[i] = op.On(ctx, m, c, name, in)
			break
		}
		running.Go(func() {
			defer func() {
				if p := recover(); p != nil { // as the HTTP server does for the request's own goroutine
					errs[i] = fmt.Errorf("%s at shard %s has panicked: %v", op.name, name, p)
				}
			}()
			outs[i], errs[i] = op.On(ctx, m, c, name, in)
		})
	}
	return outs, errs
}

// call is an operation on its way to another node.
type call struct {
	Op, Shard             string
	Protocol, User, Token string
	Role                  broker.Role
	Addr                  netip.AddrPort
	In                    any
}

type answer struct {
	Out     any
	Refusal *refusal.Error
}

func (m *Service) call(ctx context.Context, host string, c call, a *answer) error {
	body, err := json.Marshal(c)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+host+"/call", bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := m.nodes.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch body, err = io.ReadAll(response.Body); {
	case err != nil:
		return err
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s: %.200s", response.Status, bytes.TrimSpace(body))
	}
	return json.Unmarshal(body, a)
}

// ServeCall runs an operation for another node. It believes who the caller is said to be, so only nodes may reach it.
func (m *Service) ServeCall(w http.ResponseWriter, r *http.Request) {
	var in json.RawMessage
	c := call{In: &in}
	body, err := io.ReadAll(r.Body) // to its end, so that the server notices when the other node hangs up
	if err != nil || json.Unmarshal(body, &c) != nil || ops[c.Op].run == nil {
		http.Error(w, "the operation is unknown: run the same release of metaq everywhere", http.StatusBadRequest)
		return
	}
	if in == nil {
		in = json.RawMessage("null")
	}
	caller := &broker.Caller{Identity: broker.Identity{Protocol: c.Protocol, User: c.User, Token: c.Token, Role: c.Role, Addr: c.Addr}}
	var a answer
	if a.Out, err = ops[c.Op].here(r.Context(), m, caller, c.Shard, in); err != nil {
		a = answer{Refusal: refusal.Of(err)}
	}
	_ = json.NewEncoder(w).Encode(a) // the caller notices
}
