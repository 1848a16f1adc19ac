package limiting

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// GroupBreaker is the breaker of a group in all shards.
type GroupBreaker struct {
	Group    string           `json:"group"`
	Mode     string           `json:"mode" enum:"alarm,hold" doc:"The attribute breaker.mode: whether delivery is held when the breaker trips."`
	KeptOpen bool             `json:"kept_open" doc:"An operator has opened it, so nothing is delivered."`
	Caveats  manage.Caveats   `json:"caveats,omitzero"`
	Shards   []sample.Breaker `json:"shards"`
	History  []BreakerEvent   `json:"history" doc:"The newest first, and up to 20 of each shard."`
	Missing  []string         `json:"missing,omitempty" doc:"Shards that did not answer."`
}

// BreakerEvent is an entry in the history of a breaker.
type BreakerEvent struct {
	breaker.Event
	Shard string `json:"shard"`
}

type shardBreaker struct {
	State   sample.Breaker
	History []breaker.Event
}

type breakerOrder struct {
	Group string
	Open  bool
}

var (
	breakerOp = manage.DefineRead("breaker", func(_ context.Context, s manage.Shard, group string) (b shardBreaker, _ error) {
		g, _ := s.Group(group) // a new group may not have reached the shard yet
		g.Name = group
		b.State, b.History = s.Breakers.Status(&g)
		return b, nil
	})
	operateBreakerOp = manage.Define("operate-breaker", func(_ context.Context, s manage.Shard, o breakerOrder) (struct{}, error) {
		s.Breakers.RecordOperatorChange(o.Group, o.Open, s.Caller.User)
		return struct{}{}, nil
	})
)

func (s *Service) group(c *broker.Caller, action admission.Action, name string) (entry.Group, error) {
	g, ok := s.Catalog.Group(name)
	err := s.Manage.Admit(c, action, admission.Group.Named(name))
	if err == nil && !ok {
		err = refusal.Missing(refusal.GroupNotFound, "there is no group %.255q", name)
	}
	return g, err
}

// Breaker shows the state and the history of a group's breaker.
func (s *Service) Breaker(ctx context.Context, c *broker.Caller, group string) (GroupBreaker, error) {
	g, err := s.group(c, admission.View, group)
	if err != nil {
		return GroupBreaker{}, err
	}
	b := GroupBreaker{Group: group, Mode: breaker.ModeAlarm, KeptOpen: breaker.KeptOpen(&g), History: []BreakerEvent{}}
	if g.Attributes[breaker.AttributeMode] == breaker.ModeHold {
		b.Mode = breaker.ModeHold
	}
	shards, missing, err := breakerOp.All(ctx, s.Manage, c, group)
	for _, shard := range shards {
		if b.KeptOpen {
			shard.State = sample.Breaker{Group: group, Shard: shard.State.Shard, State: sample.BreakerOpen}
		}
		b.Shards = append(b.Shards, shard.State)
		for _, e := range slices.Backward(shard.History) {
			b.History = append(b.History, BreakerEvent{e, shard.State.Shard})
		}
	}
	slices.SortStableFunc(b.History, func(x, y BreakerEvent) int { return y.At.Compare(x.At) })
	b.Missing, b.Caveats = missing, s.Manage.Caveats(ctx, c, group)
	return b, err
}

// OperateBreaker forces a group's breaker open, or closes it in all shards regardless of what opened it.
func (s *Service) OperateBreaker(ctx context.Context, c *broker.Caller, group string, open bool) error {
	g, err := s.group(c, admission.Change, group)
	if err != nil {
		return err
	}
	if open != breaker.KeptOpen(&g) {
		change := manage.GroupChange{Attributes: map[string]string{breaker.AttributeOpen: ""}}
		if open {
			change.Attributes[breaker.AttributeOpen] = "true"
		}
		if _, err := s.Manage.UpdateGroup(ctx, c, group, change); err != nil {
			return err
		}
	}
	_, missing, err := operateBreakerOp.All(ctx, s.Manage, c, breakerOrder{group, open})
	if err == nil && len(missing) > 0 && !open {
		return refusal.New(refusal.Unavailable, "the breaker is closed except on %s, which did not answer", strings.Join(missing, ", "))
	}
	return err
}

// Breakers lists the breakers that are not closed according to the last sample, by group. One that an operator keeps open has no shard.
func (s *Service) Breakers(c *broker.Caller, p manage.Paging) (manage.Page[sample.Breaker], error) {
	list, missing, err := s.AllBreakers(c)
	page := manage.PageOf(list, p, breakerKey)
	page.Missing = missing
	return page, err
}

func breakerKey(b sample.Breaker) string { return b.Group + " " + b.Shard }

// AllBreakers is Breakers without pages. It also names the shards that did not answer.
func (s *Service) AllBreakers(c *broker.Caller) (list []sample.Breaker, missing []string, _ error) {
	if err := s.Manage.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return nil, nil, err
	}
	latest := s.Samples.Latest()
	for _, b := range latest.Breakers {
		if g, ok := s.Catalog.Group(b.Group); ok && !breaker.KeptOpen(&g) {
			list = append(list, b)
		}
	}
	for _, name := range s.Catalog.Admin(c).GroupNames() {
		if g, _ := s.Catalog.Group(name); breaker.KeptOpen(&g) {
			list = append(list, sample.Breaker{Group: name, State: sample.BreakerOpen})
		}
	}
	slices.SortFunc(list, func(a, b sample.Breaker) int { return strings.Compare(breakerKey(a), breakerKey(b)) })
	return list, latest.Missing, nil
}
