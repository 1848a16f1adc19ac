package queues

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing"
)

// Values are arguments, or the keys of a policy, in JSON.
type Values = map[string]json.RawMessage

// Provisions are what an operator adds to the declaration of a queue. The client's next declaration need not repeat them.
type Provisions struct {
	Policy      Values `json:"policy,omitempty" doc:"Keys of a RabbitMQ policy, such as max-length."`
	DefaultType string `json:"default_type,omitempty" doc:"The x-queue-type of a declaration without one. Default: classic."`
}

// QueueDefinition is a queue in a definitions file.
type QueueDefinition struct {
	Name      string `json:"name"`
	Host      string `json:"vhost,omitempty" doc:"Default: /."`
	Transient bool   `json:"transient,omitempty" doc:"Its clients do not declare it as durable. It is kept all the same."`
	Adopted   bool   `json:"adopted,omitempty" doc:"Its topic outlives it."`
	Arguments Values `json:"arguments,omitempty" doc:"As its clients declare them."`
	Provisions
}

// Notation knows the arguments of queues, which belong to their clients' protocol.
type Notation interface {
	// Read returns the declaration of a queue in a file, with the settings that follow from its arguments and its policy.
	Read(*QueueDefinition) (Definition, error)
	// Values decodes [Definition.Arguments].
	Values(arguments []byte) Values
	// CheckEquivalent refuses a declaration that differs from a queue.
	CheckEquivalent(*Queue, *Definition) error
}

// Definitions are all that leads from a producer to a consumer.
type Definitions struct {
	definitions.Set
	Queues []QueueDefinition `json:"queues,omitempty"`
	routing.Definitions
}

// DefineRequest asks to apply definitions. What it does not name stays unchanged.
type DefineRequest struct {
	Definitions
	KeepExisting bool `json:"keep_existing,omitempty" doc:"Only create what is missing."`
	Whole        bool `json:"whole,omitempty" doc:"What the entry of a topic leaves out returns to its default."`
	Discard      bool `json:"discard,omitempty" doc:"Give up what is pending in the queues that are no longer read, and the messages that a shorter retention deletes."`
	DryRun       bool `json:"dry_run,omitempty" doc:"Change nothing, and list all refusals."`
}

// Title names a queue or an exchange for people.
func Title(host, name string) string {
	if host == DefaultHost {
		return name
	}
	return fmt.Sprintf("%s in vhost %s", name, host)
}

// endsWithItsClients is true for a queue that no definitions file has. Unlike temporary, it is false for a durable queue that expires.
func (d *Definition) endsWithItsClients() bool {
	return d.Exclusive || d.AutoDelete || strings.HasPrefix(d.Name, ReservedPrefix) || !d.Durable && d.Settings.Expires != nil
}

// Definitions returns the sorted definitions of the server. It leaves out the queues that end with their clients, with all that names them.
func (s *Service) Definitions(c *broker.Caller) (d Definitions, err error) {
	if d.Set, err = s.opts.Manage.Definitions(c); err != nil {
		return d, err
	}
	leftOut := map[string]bool{}
	for row := range table.Ascend(s.control.Records, "") { // after the topics, because a row is older than its topic
		q := &row.Value
		if q.State != ready || q.endsWithItsClients() || !s.hasTopic(q) {
			leftOut[q.Topic] = !q.Adopted && (q.State != ready || s.hasTopic(q))
			continue
		}
		host := q.Host
		if host == DefaultHost {
			host = ""
		}
		d.Queues = append(d.Queues, QueueDefinition{q.Name, host, !q.Durable, q.Adopted, s.opts.Notation.Values(q.Arguments), q.Provisions})
	}
	listed := map[string]bool{}
	d.Topics = slices.DeleteFunc(d.Topics, func(t definitions.Topic) bool {
		_, exists := s.control.CatalogTopic(t.Name) // a queue may have ended meanwhile
		listed[t.Name] = exists && !leftOut[t.Name]
		return !listed[t.Name]
	})
	d.Groups = slices.DeleteFunc(d.Groups, func(g definitions.Group) bool {
		_, exists := s.control.Group(g.Name)
		return !exists || leftOut[g.Name]
	})
	for i := range d.Groups {
		g := &d.Groups[i]
		g.Forbidden = slices.DeleteFunc(g.Forbidden, func(topic string) bool { return leftOut[topic] })
		maps.DeleteFunc(g.Pop, func(topic string, _ int32) bool { return leftOut[topic] })
	}
	d.Definitions = s.opts.Routing.Definitions(func(topic string) bool { return listed[topic] })
	return d, nil
}

// Define applies definitions, and returns the changes. If one definition is refused, nothing changes. It runs on the control shard's leader.
func (s *Service) Define(ctx context.Context, c *broker.Caller, r *DefineRequest) ([]definitions.Change, error) {
	base := definitions.Request{Set: r.Stored(), KeepExisting: r.KeepExisting, Whole: r.Whole, Discard: r.Discard, DryRun: r.DryRun}
	if len(r.Queues)+len(r.Exchanges)+len(r.Bindings) == 0 {
		return s.opts.Manage.Define(ctx, c, base)
	}
	trial := base
	trial.DryRun = true
	changes, err := s.opts.Manage.Define(ctx, c, trial)
	if err != nil {
		return nil, err
	}
	d := s.newDefiner(c, &base, changes)
	for i := range r.Queues {
		d.planQueue(&r.Queues[i])
	}
	s.opts.Routing.Plan(&d.plan, c, &r.Definitions.Definitions, r.KeepExisting, d.hasTopic)
	if r.DryRun {
		return d.plan.Changes, nil
	}
	if err := manage.RefusalOf(d.plan.Changes); err != nil {
		return nil, err
	}
	if failed, ok := errors.AsType[*definitions.StepError](d.plan.CarryOut(ctx)); ok {
		why := *refusal.Of(failed.Err)
		why.Text = failed.What + ": " + why.Text
		return nil, cmp.Or[error](context.Cause(ctx), &why)
	}
	return d.plan.Changes, nil
}

// definer plans the queues of one request.
type definer struct {
	*Service
	plan    definitions.Plan
	caller  *broker.Caller
	keep    bool
	topics  map[string]*definitions.Topic // those of the request
	groups  map[string]bool               // likewise
	queues  map[string]bool               // the topics of its queues
	created map[string]int                // topics and groups so far
}

func (s *Service) newDefiner(c *broker.Caller, r *definitions.Request, changes []definitions.Change) *definer {
	d := &definer{
		Service: s, plan: definitions.Plan{Changes: changes}, caller: c, keep: r.KeepExisting,
		topics: map[string]*definitions.Topic{}, groups: map[string]bool{}, queues: map[string]bool{}, created: map[string]int{},
	}
	for i, t := range r.Topics {
		d.topics[t.Name] = &r.Topics[i]
	}
	for _, g := range r.Groups {
		d.groups[g.Name] = true
	}
	for _, change := range changes {
		if change.Action == definitions.Create {
			d.created[change.Kind]++
		}
	}
	if len(changes) > 0 {
		d.plan.Then("topics and groups", func(ctx context.Context) error {
			_, err := s.opts.Manage.Define(ctx, c, *r)
			return err
		})
	}
	return d
}

func (d *definer) hasTopic(name string) bool {
	_, exists := d.control.CatalogTopic(name)
	return exists || d.topics[name] != nil || d.queues[name]
}

const kindQueue = "queue"

func (d *definer) planQueue(wanted *QueueDefinition) {
	q := Queue{Host: cmp.Or(wanted.Host, DefaultHost), Provisions: wanted.Provisions, Creator: d.opts.Routing.CreatorOf(d.caller)}
	q.Topic = TopicOf(q.Host, wanted.Name)
	title, old, hasTopic := Title(q.Host, wanted.Name), d.queue(q.Topic), d.hasTopic(q.Topic)
	d.queues[q.Topic] = true
	if old != nil && d.keep {
		return
	}
	var err error
	switch q.Definition, err = d.opts.Notation.Read(wanted); {
	case err != nil:
	case old != nil:
		err = d.checkChange(old, &q)
	default:
		// A file that has the topic and the group too describes the queue as a whole. Any other topic belongs to someone else.
		q.Adopted = hasTopic && (wanted.Adopted || d.topics[q.Topic] == nil || !d.groups[q.Topic])
		err = d.checkCreation(&q, hasTopic)
	}
	if !d.plan.Accept(kindQueue, title, err) {
		return
	}
	if old != nil {
		d.plan.Change(kindQueue, title, true, definitions.Differences(old.Provisions, q.Provisions), d.step(&q, d.changePolicy))
		return
	}
	var details []string
	if q.Adopted {
		details = append(details, "adopts topic "+names.ShownTopic(q.Topic)+", with its retention")
	}
	for _, key := range slices.Sorted(maps.Keys(q.Policy)) {
		details = append(details, fmt.Sprintf("policy.%s: %s", key, q.Policy[key]))
	}
	d.plan.Add(definitions.Change{Action: definitions.Create, Kind: kindQueue, Name: title, Details: details}, d.step(&q, d.create))
}

func (d *definer) step(q *Queue, store func(context.Context, Queue) (bool, error)) func(context.Context) error {
	return func(ctx context.Context) error {
		return d.exclusively(ctx, func(ctx context.Context) (bool, error) { return store(ctx, *q) })
	}
}

func (d *definer) checkChange(old, q *Queue) error {
	next := *old
	next.Provisions = q.Provisions
	if err := d.opts.Notation.CheckEquivalent(&next, &q.Definition); err != nil {
		return fmt.Errorf("it exists, and only its policy can be changed: %w", err)
	}
	if old.Adopted && q.temporary() {
		return refusal.New(refusal.Conflict, "it has adopted topic %s, so it cannot expire", names.ShownTopic(q.Topic))
	}
	return nil
}

func (d *definer) checkCreation(q *Queue, hasTopic bool) error {
	_, hasGroup := d.control.Group(q.Topic)
	hasGroup = hasGroup || d.groups[q.Topic]
	err := cmp.Or(d.checkNew(d.caller, q, hasTopic, hasGroup), d.admitDeadLetters(d.caller, q))
	admin := d.control.Admin(manage.Definer(d.caller))
	switch t := d.topics[q.Topic]; {
	case err != nil:
		return err
	case !hasTopic:
		err = admin.CheckNewTopic(d.newTopic(q, nil), d.created["topic"])
		d.created["topic"]++
	case q.Settings.MaxPriority > 0 && t.Attributes[sending.AttributeMessageType] != sending.TypePriority:
		return refusal.New(refusal.Conflict, "it has priorities, and its topic has none: remove the topic and the group from the file")
	}
	if err == nil && !hasGroup {
		err = admin.CheckGroup(entry.DefaultGroup(q.Topic), d.created["group"])
		d.created["group"]++
	}
	return err
}

// create stores a queue that was planned as new. REQUIRES: changing.
func (d *definer) create(ctx context.Context, q Queue) (stored bool, _ error) {
	if stored, err := d.review(ctx, q.Topic); err != nil {
		return stored, err
	}
	if d.queue(q.Topic) != nil { // its client was faster
		return d.changePolicy(ctx, q)
	}
	_, hasTopic := d.control.CatalogTopic(q.Topic)
	_, hasGroup := d.control.Group(q.Topic)
	if expected := q.Adopted || d.topics[q.Topic] != nil; hasTopic != expected || hasGroup && !hasTopic {
		return false, refusal.New(refusal.Conflict, "its topic or its group was created or deleted meanwhile")
	}
	return d.storeNew(ctx, manage.Definer(d.caller), q)
}

// changePolicy gives an existing queue the policy and the settings of q. REQUIRES: changing.
func (d *definer) changePolicy(ctx context.Context, q Queue) (stored bool, _ error) {
	old := d.queue(q.Topic)
	if old == nil {
		return false, noQueue(q.Host, q.Name)
	}
	if err := d.checkChange(old, &q); err != nil {
		return false, manage.WithDefaultReason(err, refusal.Conflict)
	}
	next := *old
	next.Provisions, next.Settings = q.Provisions, q.Settings
	if !reflect.DeepEqual(old.Settings.DeadLetters, q.Settings.DeadLetters) { // the client may have no right to the new exchange
		next.Creator, next.DeadLetterGrant = q.Creator, newGrant(&next, q.Creator)
		if err := d.admitDeadLetters(d.caller, &next); err != nil {
			return false, err
		}
	}
	change := audit.Change{Action: "update", Kind: kindQueue, Name: Title(q.Host, q.Name), Before: old.Provisions, After: q.Provisions}
	return true, d.control.Audit.Do(ctx, d.caller, &change, func(ctx context.Context) error {
		return d.control.Records.WriteSynced(ctx, table.Put(q.Topic, next))
	})
}
