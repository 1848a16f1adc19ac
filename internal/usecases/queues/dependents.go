package queues

import (
	"cmp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// The kinds of dependents.
const (
	DependentBinding  = "binding"
	DependentExchange = "dead-letter-exchange"
)

// Dependent is a binding or a dead-letter exchange that was made with rights which a change takes away.
type Dependent struct {
	Kind  string `json:"kind" enum:"binding,dead-letter-exchange"`
	Name  string `json:"name" doc:"Of the binding, or of the queue."`
	From  string `json:"from"`
	To    string `json:"to"`
	Stops bool   `json:"stops" doc:"Its copies wait or become dead letters, until somebody adopts the binding or declares the queue again. False: it belongs to its queue, and goes on."`
}

// key sorts those that stop first.
func (d Dependent) key() string {
	if d.Stops {
		return "0/" + d.Kind + "/" + d.Name
	}
	return "1/" + d.Kind + "/" + d.Name
}

// Title names the dependent in a sentence.
func (d Dependent) Title() string {
	if d.Kind == DependentBinding {
		return "binding " + d.Name
	}
	return "the dead-letter exchange of queue " + d.Name
}

// DependentsOfUser lists what a user has made, and says what stops without that user.
func (s *Service) DependentsOfUser(c *broker.Caller, user string, p manage.Paging) (page manage.Page[Dependent], _ error) {
	if err := s.opts.Manage.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return page, err
	}
	isUser := func(creator *graph.Creator) bool {
		if user == "" || !strings.EqualFold(creator.User, user) {
			return false
		}
		now := s.opts.Routing.CreatorOf(&broker.Caller{Identity: broker.Identity{User: creator.User}})
		return now.Since.Equal(creator.Since)
	}
	return manage.PageOf(s.dependents(func(b *graph.Row) bool { return isUser(&b.Creator) }, isUser), p, Dependent.key), nil
}

// DependentsOfOpenAccess lists what was made with rights that end when authentication is required.
func (s *Service) DependentsOfOpenAccess(c *broker.Caller, p manage.Paging) (page manage.Page[Dependent], _ error) {
	if err := s.opts.Manage.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return page, err
	}
	return manage.PageOf(s.dependentsOfOpenAccess(), p, Dependent.key), nil
}

// StoppedByAuthentication names what would stop if authentication were required. It checks no right.
func (s *Service) StoppedByAuthentication() (titles []string) {
	for _, d := range s.dependentsOfOpenAccess() {
		if d.Stops {
			titles = append(titles, d.Title())
		}
	}
	return titles
}

func (s *Service) dependentsOfOpenAccess() []Dependent {
	if s.control.RequiresAuthentication() {
		return nil
	}
	return s.dependents(
		func(b *graph.Row) bool {
			return s.opts.Graph.CreatorMayBind(b, false) && !s.opts.Graph.CreatorMayBind(b, true)
		},
		func(creator *graph.Creator) bool { return creator.User == "" },
	)
}

func (s *Service) dependents(binding func(*graph.Row) bool, declarer func(*graph.Creator) bool) (list []Dependent) {
	for _, b := range s.opts.Graph.Graph().Bindings("") {
		if binding(&b.Row) {
			list = append(list, Dependent{DependentBinding, b.Name, shownNode(b.From), shownNode(b.To), !b.Declared})
		}
	}
	for _, topic := range table.Keys(s.control.Records) {
		q := s.queue(topic)
		if q == nil || q.Settings.DeadLetters == nil {
			continue
		}
		if sender := s.deadLetterSender(q); declarer(cmp.Or(sender, &q.Creator)) {
			to := graph.ExchangeNode(cmp.Or(q.Settings.DeadLetters.Exchange, ReservedPrefix+"default"))
			list = append(list, Dependent{DependentExchange, Title(q.Host, q.Name), names.ShownTopic(topic), string(to), sender != nil})
		}
	}
	slices.SortFunc(list, func(a, b Dependent) int { return strings.Compare(a.key(), b.key()) })
	return list
}

func shownNode(n graph.Node) string {
	if n.IsTopic() {
		return names.ShownTopic(string(n))
	}
	return string(n)
}
