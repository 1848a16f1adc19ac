package routing

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// State says whether a binding makes copies.
type State string

// The states.
const (
	Active          State = "active"
	Starting        State = "starting"
	Waiting         State = "waiting" // for a destination, or for another binding on the way
	Paused          State = "paused"
	Stopped         State = "stopped" // its creator lacks a right, or a topic its approval
	AwaitingConsent State = "awaiting-consent"
)

// Binding describes a binding.
type Binding struct {
	graph.Definition
	State    State     `json:"state" enum:"active,starting,waiting,paused,stopped,awaiting-consent"`
	Problem  string    `json:"problem,omitempty" doc:"Why it is stopped, or what it waits for."`
	Paused   bool      `json:"paused,omitempty"`
	Declared bool      `json:"declared,omitempty" doc:"A client has made it. Its name is a hash."`
	Creator  string    `json:"creator,omitempty" doc:"Unless it is declared, it acts with this user's rights."`
	Created  time.Time `json:"created"`
	Since    time.Time `json:"since,omitzero" doc:"From when it copies, if that is before its creation. A time in 1970 stands for earliest."`

	Rate            float64  `json:"rate" doc:"Copies a second, in the last sample."`
	Lag             int64    `json:"lag" doc:"Messages of its topic that it has not looked at, or whose copies wait."`
	LagMillis       int64    `json:"lag_ms" doc:"The age of the oldest of those."`
	Lost            int64    `json:"lost" doc:"Messages of its topic that were deleted before it had looked at them."`
	DeadLetters     int64    `json:"dead_letters" doc:"New ones, in the last sample."`
	DeadLetterGroup string   `json:"dead_letter_group" doc:"The name under which the routes for dead letters know them."`
	Missing         []string `json:"missing,omitempty" doc:"Shards of its topic that did not answer."`
}

// BindingQuery selects bindings.
type BindingQuery struct {
	manage.Paging
	Of          graph.Node `query:"of" maxLength:"300" doc:"Only those from or to a topic, or exchange:NAME."`
	Search      string     `query:"search" maxLength:"255" doc:"A part of the name, in any case."`
	Definitions bool       `query:"definitions" doc:"Leave out lag and lost messages, for which the shards have to be asked."`
}

// describe leaves out what only the source's shards know.
func (s *Service) describe(row *graph.Row) Binding {
	figures := s.opts.Samples.Latest().Binding(row.Name)
	b := Binding{
		Definition: row.Definition, State: Active, Paused: row.Paused, Declared: row.Declared, Creator: row.Creator.User, Created: manage.TimeFromMillis(row.Created),
		Since: manage.TimeFromMillis(row.Since), Rate: figures.Rate, DeadLetters: figures.DeadLetters, DeadLetterGroup: letters.BindingGroup(row.Name),
	}
	switch {
	case row.AwaitsConsent:
		b.State, b.Problem = AwaitingConsent, s.ownerOf(row.To)+" owns topic "+shown(row.To)+", and has to agree with `metaq route consent "+row.Name+"`"
	case row.Paused:
		b.State = Paused
	default:
		if err := s.opts.Graph.CheckRow(row); err != nil {
			b.State, b.Problem = Stopped, err.Error()
		}
	}
	return b
}

func (b *Binding) setProgress(p *sample.Binding) {
	b.Lag, b.LagMillis, b.Lost = p.Lag, p.LagAge.Milliseconds(), p.Lost
	switch {
	case p.Starting:
		b.State = Starting
	case b.State == Active && p.Problem != "":
		b.State, b.Problem = Waiting, p.Problem
	}
}

// measureAll describes bindings with their present lag.
func (s *Service) measureAll(ctx context.Context, rows []*graph.Row) (list []Binding, missing []string) {
	var topics []string
	for _, row := range rows {
		if row.From.IsTopic() && !row.AwaitsConsent {
			topics = append(topics, string(row.From))
		}
	}
	progress, missing := s.opts.Forwarder.ProgressOf(ctx, manage.Distinct(topics)...)
	list = make([]Binding, len(rows))
	for i, row := range rows {
		list[i] = s.describe(row)
		list[i].setProgress(new(progress[row.Name]))
	}
	return list, missing
}

func (s *Service) measure(ctx context.Context, row *graph.Row) Binding {
	list, missing := s.measureAll(ctx, []*graph.Row{row})
	list[0].Missing = missing
	return list[0]
}

func (s *Service) admitView(c *broker.Caller) error {
	return s.manage.Admit(c, admission.View, admission.Cluster.Any())
}

// Binding describes a binding.
func (s *Service) Binding(ctx context.Context, c *broker.Caller, name string) (Binding, error) {
	b := s.graph().Binding(name)
	if b == nil || !s.mayManage(c, &b.Row) {
		if err := s.admitView(c); err != nil {
			return Binding{}, err
		}
	}
	if name == graph.DueBinding.Name && s.manage.HasTopic(admission.DelayedTopic) {
		return s.measure(ctx, &graph.DueBinding.Row), nil
	}
	if b == nil || s.isOrphan(b) {
		return Binding{}, noBinding(name)
	}
	return s.measure(ctx, &b.Row), nil
}

// Bindings lists bindings by name.
func (s *Service) Bindings(ctx context.Context, c *broker.Caller, q BindingQuery) (page manage.Page[Binding], _ error) {
	if err := s.admitView(c); err != nil {
		return page, err
	}
	of := graph.Definition{Name: "-", From: q.Of}
	Normalize(&of)
	part := strings.ToLower(q.Search)
	all := slices.DeleteFunc(s.graph().Bindings(of.From), func(b *graph.Binding) bool {
		return part != "" && !strings.Contains(strings.ToLower(b.Name), part) || s.isOrphan(b)
	})
	rows := pageOfRows(all, q.Paging)
	page.Next, page.Total = rows.Next, rows.Total
	if q.Definitions {
		return manage.ConvertPage(rows, s.describe), nil
	}
	page.Items, page.Missing = s.measureAll(ctx, rows.Items)
	return page, nil
}

func pageOfRows(all []*graph.Binding, p manage.Paging) manage.Page[*graph.Row] {
	slices.SortFunc(all, func(a, b *graph.Binding) int { return strings.Compare(a.Name, b.Name) })
	return manage.ConvertPage(manage.PageOf(all, p, func(b *graph.Binding) string { return b.Name }), func(b *graph.Binding) *graph.Row { return &b.Row })
}

// BindingsTo lists the bindings that lead to a topic, without their lag. It checks no right.
func (s *Service) BindingsTo(topic string, p manage.Paging) manage.Page[Binding] {
	to := graph.Node(topic)
	all := slices.DeleteFunc(s.graph().Bindings(to), func(b *graph.Binding) bool { return b.To != to || s.isOrphan(b) })
	return manage.ConvertPage(pageOfRows(all, p), s.describe)
}

// BindingsOf names the bindings from and to a topic.
func (s *Service) BindingsOf(topic string) []string {
	return sortedNames(s.graph().Bindings(graph.Node(topic)))
}

// Capacities returns the counts of exchanges and bindings with their limits.
func (s *Service) Capacities() []sample.Capacity {
	size := s.graph().SizeWith(&graph.Definition{})
	topic, headers, key := s.graph().Widest()
	return []sample.Capacity{
		{Name: "exchanges", Used: int64(size.Exchanges), Limit: MaxExchanges},
		{Name: "bindings", Used: int64(size.Bindings), Limit: MaxBindings},
		{Name: "source-topics", Used: int64(size.Sources), Limit: MaxSources},
		{Name: "topic-bindings", Of: shown(topic.From), Used: int64(topic.Bindings), Limit: MaxFromTopic},
		{Name: "header-bindings", Of: shown(headers.From), Used: int64(headers.Bindings), Limit: MaxFromHeaders},
		{Name: "key-bindings", Of: shown(key.From), Used: int64(key.Bindings), Limit: MaxFanOut},
	}
}
