package manage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Denial is a client that was refused for its credentials or rights, or would have been.
type Denial struct {
	Address  string    `json:"address" doc:"For a binding, that of its creator. Empty if there is none."`
	User     string    `json:"user,omitempty" doc:"Who the client is, or claims to be if that user exists."`
	Protocol string    `json:"protocol"`
	Binding  string    `json:"binding,omitempty" doc:"The binding that is refused, in place of a client."`
	Reason   string    `json:"reason"`
	Enforced bool      `json:"enforced" doc:"False: the requests were served, because require-authentication was observe."`
	Count    int64     `json:"count" doc:"Of requests."`
	First    time.Time `json:"first"`
	Last     time.Time `json:"last"`
}

// key is the same for the rows that several shards have of one client and reason.
func (d Denial) key() string {
	return fmt.Sprintf("%s %s %s %s %t %s", d.Address, d.User, d.Protocol, d.Binding, d.Enforced, d.Reason)
}

// Denials lists the denials of the last day, as far as the current leaders have seen them.
type Denials struct {
	Items   []Denial `json:"items" doc:"The latest first; at most 1000."`
	Total   int      `json:"total"`
	Missing []string `json:"missing,omitempty" doc:"Shards that did not answer."`
}

var denialsOp = DefineRead("denials", func(_ context.Context, s Shard, _ struct{}) (list []Denial, _ error) {
	rows := s.Broker.Denials()
	if s.Broker != s.Catalog() { // a node refuses HTTP messaging by its own replica of the control shard, and no leader sees that
		rows = append(rows, slices.DeleteFunc(s.Catalog().Denials(), func(d admission.Denial) bool { return !d.Enforced })...)
	}
	for _, d := range rows {
		address, _ := d.Address.MarshalText() // it cannot fail, and is empty without an address
		list = append(list, Denial{string(address), d.User, d.Protocol, d.Binding, d.Reason, d.Enforced, d.Count, d.First.UTC(), d.Last.UTC()})
	}
	return list, nil
})

// Denials lists the clients that are refused, or would be if authentication were required.
func (m *Service) Denials(ctx context.Context, c *broker.Caller) (out Denials, err error) {
	if err := m.Admit(c, admission.View, admission.Client.Any()); err != nil {
		return out, err
	}
	shards := m.shards()
	parts, errs := denialsOp.each(ctx, m, c, shards, struct{}{})
	for i, err := range errs {
		if refusal.Is(err, refusal.Unavailable, refusal.NotLeading) {
			out.Missing = append(out.Missing, shards[i])
		} else if err != nil {
			return Denials{}, err
		}
	}
	all := mergeDenials(slices.Concat(parts...))
	out.Items, out.Total = append([]Denial{}, all[:min(len(all), MaxLimit)]...), len(all)
	return out, nil
}

// mergeDenials adds up the rows of each client and reason. A node that leads several shards reports some rows repeatedly; those count once.
func mergeDenials(rows []Denial) []Denial {
	merged, seen := map[string]Denial{}, map[string]bool{}
	for _, d := range rows {
		key := d.key()
		row := fmt.Sprint(d.First.UnixNano(), key)
		if seen[row] {
			continue
		}
		seen[row] = true
		if other, ok := merged[key]; ok {
			d.Count += other.Count
			d.First, d.Last = slices.MinFunc([]time.Time{d.First, other.First}, time.Time.Compare), slices.MaxFunc([]time.Time{d.Last, other.Last}, time.Time.Compare)
		}
		merged[key] = d
	}
	return slices.SortedFunc(maps.Values(merged), func(a, b Denial) int { return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.Address, b.Address)) })
}

// Authentication has the server's authentication settings.
type Authentication struct {
	Mode         string `json:"mode" enum:"false,observe,true" doc:"The setting require-authentication."`
	EnforceRules bool   `json:"enforce_rules" doc:"The setting enforce-rules."`
}

// Authentication returns the settings in force.
func (m *Service) Authentication(c *broker.Caller) (Authentication, error) {
	if err := m.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return Authentication{}, err
	}
	conf := m.catalog.Config()
	return Authentication{conf.Authentication.String(), !conf.IgnoreRules}, nil
}

// AuthenticationChange sets require-authentication.
type AuthenticationChange struct {
	Mode   string `json:"mode" enum:"false,observe,true"`
	Force  bool   `json:"force,omitempty" doc:"Require authentication although that refuses clients which are served now, or stops bindings."`
	DryRun bool   `json:"dry_run,omitempty" doc:"Only check the clients and the bindings."`
}

// recentDenial is how long a client that would have been refused counts as active. Clients send a heartbeat every 30 s.
const recentDenial = time.Minute

// SetAuthentication changes the mode on all nodes. It does not begin to require authentication without users, nor, unless it is forced, while
// that would refuse an active client or stop a binding.
func (m *Service) SetAuthentication(ctx context.Context, c *broker.Caller, change AuthenticationChange) error {
	if err := m.Admit(c, admission.Configure, admission.Cluster.Any()); err != nil {
		return err
	}
	if !slices.Contains([]string{"false", "observe", "true"}, change.Mode) {
		return invalid("the mode is false, observe or true, not %.40q", change.Mode)
	}
	if change.Mode == "true" && !m.catalog.RequiresAuthentication() {
		if !change.DryRun && !m.catalog.Secured() {
			return refusal.New(refusal.Conflict, "this server has no users, so it would refuse everybody: `metaq access enable` makes the first one")
		}
		if !change.Force {
			if err := cmp.Or(m.checkClientsPass(ctx, c), m.checkBindingsPass()); err != nil {
				return err
			}
		}
	}
	if change.DryRun {
		return nil
	}
	return m.ChangeSettings(ctx, c, map[string]string{"require-authentication": change.Mode}, false)
}

const forceHint = "; `metaq access enable --force` switches regardless"

// checkBindingsPass fails if required authentication would stop a binding or a dead-letter exchange.
func (m *Service) checkBindingsPass() error {
	if m.opts.Bindings == nil {
		return nil
	}
	stopped := m.opts.Bindings.StoppedByAuthentication()
	if len(stopped) == 0 {
		return nil
	}
	return &refusal.Error{
		Reason: refusal.Conflict, Text: fmt.Sprintf("authentication would stop what its creator could then not make (%d in all): %.600s", len(stopped), strings.Join(stopped, ", ")),
		Next: "after `metaq access enable --observe`, sign in and run `metaq route update BINDING --adopt`, or declare the queue again with a key" + forceHint,
	}
}

var anonymousOp = DefineRead("anonymous-clients", func(_ context.Context, s Shard, _ struct{}) ([]string, error) {
	if s.m.opts.Anonymous == nil {
		return nil, nil
	}
	return Distinct(s.m.opts.Anonymous()), nil
})

// checkClientsPass fails unless all shards show that no active client would be refused.
func (m *Service) checkClientsPass(ctx context.Context, c *broker.Caller) error {
	denials, err := m.Denials(ctx, c)
	if err != nil {
		return err
	}
	addresses, missing := map[string]bool{}, denials.Missing
	for _, d := range denials.Items {
		if !d.Enforced && d.Protocol != admission.Binding && time.Since(d.Last) < recentDenial {
			addresses[d.Address] = true
		}
	}
	unlisted, _ := anonymousOp.each(ctx, m, c, m.shards(), struct{}{}) // Denials has named the shards that do not answer
	for _, address := range slices.Concat(unlisted...) {
		addresses[address] = true
	}
	for q := (ClientQuery{Paging: Paging{Limit: MaxLimit}}); ; {
		page, err := m.Clients(ctx, c, q)
		if err != nil {
			return err
		}
		for _, client := range page.Items {
			if client.User == "" {
				addresses[strings.Trim(client.Address[:max(strings.LastIndexByte(client.Address, ':'), 0)], "[]")] = true
			}
		}
		missing, q.Cursor = append(missing, page.Missing...), page.Next
		if page.Next == "" {
			break
		}
	}
	switch listed := strings.Join(slices.Sorted(maps.Keys(addresses)), ", "); {
	case len(missing) > 0:
		return &refusal.Error{Reason: refusal.Conflict, Next: "see `metaq cluster status`" + forceHint,
			Text: "the clients of shard " + missing[0] + " are unknown, because it does not answer"}
	case listed == "":
		return nil
	case m.catalog.Config().Authentication == config.AuthenticationOff:
		return &refusal.Error{Reason: refusal.Conflict, Next: "run `metaq access enable --observe` first, and see `metaq access denied`" + forceHint,
			Text: fmt.Sprintf("clients are connected from %.300s, and their credentials have not been checked", listed)}
	default:
		return &refusal.Error{Reason: refusal.Conflict, Next: "see `metaq access denied`, and try again a minute after the last entry" + forceHint,
			Text: fmt.Sprintf("clients at %.300s would be refused, or have not shown a key yet", listed)}
	}
}
