package routing

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"reflect"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// The limits of bindings.
const (
	MaxBindings = 200_000
	// MaxSources bounds the topics from which bindings lead. Each of their queues has a reader.
	MaxSources = 1000
	// MaxFromTopic and MaxFromHeaders bound the bindings that are tried one by one for each message.
	MaxFromTopic, MaxFromHeaders = 256, 1000
	// MaxFanOut bounds the bindings of an exchange with the same key, and the copies of one request that publishes.
	MaxFanOut = 10_000
	// MaxRewound bounds the destinations of a binding that starts in the past. Each gets records for each queue.
	MaxRewound = 1000

	maxBindingNameBytes = 100 // the topic of its dead letters adds a prefix
)

// BindRequest asks for a binding.
type BindRequest struct {
	graph.Definition
	Since  string `json:"since,omitempty" maxLength:"64" example:"2h" doc:"For a topic: also copy its stored messages from earliest, an RFC 3339 time, or an age like 90m or 2d."`
	Paused bool   `json:"paused,omitempty"`
	DryRun bool   `json:"dry_run,omitempty"`
}

func quoted(name string) string { return fmt.Sprintf("%.200q", name) }

// shown returns a node's name as people know it.
func shown(n graph.Node) string {
	if n.IsTopic() {
		return names.ShownTopic(string(n))
	}
	return string(n)
}

// Normalize gives a definition the stored names of its topics, and a name if it has none.
func Normalize(d *graph.Definition) {
	for _, n := range []*graph.Node{&d.From, &d.To} {
		if n.IsTopic() {
			*n = graph.Node(names.StoredTopic(string(*n)))
		}
	}
	if len(d.Headers) == 0 {
		d.Headers = nil
	}
	if d.Name == "" {
		text, _ := json.Marshal(d) // it has only plain types
		d.Name = fmt.Sprintf("%s-%s-%08x", namePart(d.From), namePart(d.To), crc32.ChecksumIEEE(text))
	}
}

// CheckBindingName refuses a name that no binding can have.
func CheckBindingName(name string) error { return checkName("a binding", name, maxBindingNameBytes) }

func namePart(n graph.Node) string {
	const maxBytes = 40
	name, _ := graph.Node(shown(n)).Exchange()
	name = strings.Trim(strings.Map(func(r rune) rune {
		if r < 0x80 && checkName("", "a"+string(r), 2) == nil {
			return r
		}
		return '_'
	}, name), "._-")
	return cmp.Or(name[:min(len(name), maxBytes)], "topic")
}

// Bind makes a binding, unless an equal one exists. When it returns, the binding applies in each shard that the result does not list as missing.
func (s *Service) Bind(ctx context.Context, c *broker.Caller, r BindRequest) (Binding, error) {
	Normalize(&r.Definition)
	if err := cmp.Or(s.manage.Admit(c, admission.Bind, r.From.Resource()), CheckBindingName(r.Name)); err != nil {
		return Binding{}, err
	}
	since, err := s.parseSince(&r)
	if err != nil {
		return Binding{}, err
	}
	row := graph.Row{Definition: r.Definition, Creator: s.CreatorOf(c), Since: since, Paused: r.Paused}
	err = s.change(ctx, c, func() (edit, error) {
		if old := s.graph().Binding(r.Name); old != nil {
			row = old.Row
			return edit{}, checkEqual(&old.Row, &r.Definition, since)
		}
		if err := s.activate(&row); err != nil {
			return edit{}, err
		}
		if err := s.checkRights(c, &row); err != nil {
			return edit{}, err
		}
		row.AwaitsConsent = s.needsConsent(&row)
		if r.DryRun {
			return edit{}, nil
		}
		if r.From.IsTopic() && s.control.CheckFormat(entry.FormatPartitioner) == nil { // so that its copies keep partitions and Kafka's keys
			if err := s.control.RequireFormat(ctx, entry.FormatPartitioner); err != nil {
				return edit{}, err
			}
		}
		return put(&row, audit.Change{Action: "create", After: r}), nil
	})
	if err != nil {
		return Binding{}, err
	}
	if r.DryRun {
		return s.describe(&row), nil
	}
	return s.awaitStart(ctx, &row), nil
}

func put(row *graph.Row, change audit.Change) edit {
	change.Kind, change.Name = kindBinding, row.Name
	return edit{[]records.Change{graph.Bindings.Put(row.Name, *row)}, change}
}

func checkEqual(old *graph.Row, d *graph.Definition, since int64) error {
	switch {
	case !reflect.DeepEqual(old.Definition, *d):
		return refusal.New(refusal.Conflict, "binding %s exists already, from %s to %s with the filter %q: choose another name, or change it with `metaq route update`",
			old.Name, shown(old.From), shown(old.To), old.Filter.String())
	case since != 0 && old.Since == 0:
		return refusal.New(refusal.Conflict, "binding %s exists already, and does not go back in time: remove it first", old.Name)
	}
	return nil
}

func (s *Service) parseSince(r *BindRequest) (ms int64, _ error) {
	at, err := s.manage.ParseQueuePosition("since", r.Since)
	switch {
	case err != nil || at.Kind == manage.AtOffset:
		return 0, invalid("since is %.60q: it is earliest, a time like 2026-11-30T12:00:00Z, or an age like 90m or 2d", r.Since)
	case at.Kind == "" || at.Kind == manage.Latest:
		return 0, nil
	case !r.From.IsTopic():
		return 0, invalid("an exchange stores no messages, so its bindings cannot start in the past")
	case at.At > s.control.Records.Now().UnixMilli():
		return 0, invalid("since is in the future: a binding starts now, or in the past")
	}
	return max(at.At, 1), nil
}

// CreatorOf returns the caller as the creator of a binding.
func (s *Service) CreatorOf(c *broker.Caller) graph.Creator {
	u, _ := s.opts.Users(c.User)
	return graph.Creator{User: u.Name, Since: u.Created, Address: c.Addr.Addr(), ByKey: c.Key != ""}
}

// checkRights refuses a binding that its creator may not make, and one that would do what the caller's own token may not.
func (s *Service) checkRights(c *broker.Caller, row *graph.Row) error {
	return cmp.Or(s.admitEnds(c, row), s.opts.Graph.CheckCreator(row))
}

func (s *Service) admitEnds(c *broker.Caller, row *graph.Row) error {
	return cmp.Or(s.manage.Admit(c, admission.Consume, row.From.Resource()), s.manage.Admit(c, admission.Send, row.To.Resource()))
}

// needsConsent reports whether the destination belongs to another person than the creator.
func (s *Service) needsConsent(row *graph.Row) bool {
	owner := s.ownerOf(row.To)
	u, _ := s.opts.Users(row.Creator.User)
	return owner != "" && owner != u.Name && owner != u.Owner
}

func (s *Service) ownerOf(n graph.Node) string {
	if !n.IsTopic() {
		return ""
	}
	return s.opts.Owner(string(n))
}

// activate checks a binding that is about to take effect, and fills in what depends on that moment. REQUIRES: changing.
func (s *Service) activate(row *graph.Row) error {
	from, kind, err := s.resolve(row.From)
	if err != nil {
		return err
	}
	to, _, err := s.resolve(row.To)
	if err == nil {
		err = cmp.Or(checkFilter(row, kind), s.checkTopics(row, &from, &to), CheckCycle(s.graph(), row.From, row.To), s.checkLimits(row, kind))
	}
	row.ID, row.Created = int64(s.control.Shard().Applied()), s.control.Records.Now().UnixMilli()
	row.FromID, row.ToID, row.Queues = from.ID, to.ID, map[string]int32{}
	if row.From.IsTopic() {
		for shard, own := range from.Configs(s.opts.Router.Shards()) {
			row.Queues[shard] = max(own.ReadQueues, own.WriteQueues)
		}
	}
	return err
}

func checkFilter(row *graph.Row, source graph.Type) error {
	if !row.Declared {
		return row.Check(source)
	}
	if err := checkDeclared(&row.Definition); err != nil || source != graph.Selector { // clients may declare patterns and headers that match nothing
		return err
	}
	return row.Check(source)
}

// resolve returns a node's topic, or the type of its exchange.
func (s *Service) resolve(n graph.Node) (entry.Topic, graph.Type, error) {
	if name, ok := n.Exchange(); ok {
		e := s.graph().Exchange(name)
		if e == nil {
			return entry.Topic{}, "", noExchange(name)
		}
		return entry.Topic{}, e.Type, nil
	}
	t, ok := s.control.CatalogTopic(string(n))
	if !ok && s.graph().Exchange(shown(n)) != nil {
		return t, "", invalid("there is no topic %s: for the exchange of that name, write %s", shown(n), graph.ExchangeNode(shown(n)))
	} else if !ok {
		return t, "", manage.NoTopic(string(n))
	}
	return t, "", nil
}

// checkTopics refuses the server's own topics, and a destination that would refuse each message. A node that is an exchange has an empty topic.
func (s *Service) checkTopics(row *graph.Row, from, to *entry.Topic) error {
	system := s.manage.SystemTopics()
	switch {
	case row.From.IsTopic() && system(from.Name) && !message.IsDLQTopic(from.Name):
		return invalid("topic %s is the server's own: of those, only dead letters can be the source of a binding", from.Name)
	case row.To.IsTopic() && system(to.Name):
		return invalid("topic %s is the server's own, and cannot be the destination of a binding", to.Name)
	}
	gives, takes := sending.RequiredType(new(from.Any())), sending.RequiredType(new(to.Any()))
	if gives == sending.TypeDelay || gives == sending.TypeTransaction || gives == sending.TypeLite { // a copy is an ordinary message
		gives = sending.TypeNormal
	}
	neverFits := takes == sending.TypeTransaction || row.From.IsTopic() && (takes == sending.TypeDelay || takes == sending.TypeLite)
	if neverFits || gives != "" && takes != "" && gives != takes {
		return invalid("topic %s takes only messages of the type %s (message.type), which the copies from %s do not have", shown(row.To), takes, shown(row.From))
	}
	return nil
}

// CheckCycle refuses an edge that would close a cycle through a topic.
func CheckCycle(g *graph.Graph, from, to graph.Node) error {
	cycle := g.CycleWith(from, to)
	if cycle == nil {
		return nil
	}
	path := make([]string, len(cycle))
	for i, n := range cycle {
		path[i] = shown(n)
	}
	return &refusal.Error{
		Reason: refusal.Conflict, Text: fmt.Sprintf("messages could be copied for ever in the cycle %.2000s", strings.Join(path, " → ")),
		Next: "remove one of its bindings, or choose another destination",
	}
}

func (s *Service) checkLimits(row *graph.Row, source graph.Type) error {
	size := s.graph().SizeWith(&row.Definition)
	if s.graph().Binding(row.Name) != nil {
		size.Bindings--
	}
	err := atLimit(size.Bindings, MaxBindings, "bindings")
	switch {
	case source == graph.Headers, source == graph.Selector:
		return cmp.Or(err, atLimit(size.FromNode, MaxFromHeaders, "bindings of a "+string(source)+" exchange"))
	case source != "":
		return cmp.Or(err, atLimit(size.WithKey, MaxFanOut, "bindings of an exchange with the same key"))
	case row.Since != 0 && len(s.graph().Destinations(&graph.Binding{Row: *row})) > MaxRewound:
		return invalid("a binding that starts in the past may lead to %d topics at most", MaxRewound)
	case size.FromNode == 0:
		return cmp.Or(err, atLimit(size.Sources, MaxSources, "topics with bindings"))
	}
	return cmp.Or(err, atLimit(size.FromNode, MaxFromTopic, "bindings of a topic"))
}

// startTime bounds the wait for the queues of a source to begin with a new binding.
const startTime = 5 * time.Second

// awaitStart describes a binding once it has its first offset in each queue that can be reached.
func (s *Service) awaitStart(ctx context.Context, row *graph.Row) Binding {
	began := time.Now()
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		b := s.measure(ctx, row)
		if b.State != Starting || time.Since(began) > startTime || !period.Sleep(ctx, pause) {
			return b
		}
	}
}
