package manage

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/lifecycle/barrier"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// ResizeRequest is a request to change the write queues of a topic.
type ResizeRequest struct {
	Shards    int   `json:"shards,omitempty" minimum:"1" doc:"On how many the topic is written; as now unless given."`
	Queues    int32 `json:"queues,omitempty" minimum:"1" maximum:"65536" doc:"On each shard; as now unless given."`
	KeepOrder bool  `json:"keep_order,omitempty" doc:"Keep the order of each key, even if the topic is empty, has a partitioner of Kafka, or has only consumers that need no order."`
	DryRun    bool  `json:"dry_run,omitempty"`
	Drain     bool  `json:"drain,omitempty" doc:"Afterwards, remove the queues that are only read, as soon as nothing is pending there. A later resize without it calls that off."`
}

// Resize is a change of a topic's write queues.
type Resize struct {
	Routes     []map[string]int32 `json:"routes" doc:"The write queues by shard: before the change, and after each of its steps."`
	Step       int                `json:"step" doc:"The index of the route that is in force."`
	KeepsOrder bool               `json:"keeps_order"`
	Begun      time.Time          `json:"begun,omitzero" doc:"Set while the change is under way."`
	Kafka      bool               `json:"kafka,omitempty" doc:"Kafka's clients have used the topic. Their producers send to each queue that is read, whatever the route."`
	Drain      bool               `json:"drain,omitempty" doc:"The queues that are only read are removed at the end. While that is awaited, there is only one route."`
	Plan       Plan               `json:"plan,omitzero" cbor:"-" doc:"With drain: what is pending in those queues."`
}

func (m *Service) resizeOf(t *entry.Topic, routes []resizing.Route) (r Resize) {
	r.Kafka = partitions.Of(m.catalog.Records, t).Len() > 0
	for _, route := range routes {
		r.Routes = append(r.Routes, route)
	}
	return r
}

var resizeOp = defineChange("resize-topic", func(ctx context.Context, s Shard, in Named[ResizeRequest]) (Resize, error) {
	if in.Request.Shards == 0 && in.Request.Queues == 0 {
		return Resize{}, invalid("give a number of shards, of queues, or both")
	}
	routes, keepsOrder, err := s.admin().ResizeTopic(ctx, in.Name, admin.ResizeRequest(in.Request))
	if err != nil {
		return Resize{}, err
	}
	begun := s.m.resizing(in.Name)
	if begun != nil && len(begun.Routes) > 1 {
		return *begun, nil
	}
	t, _ := s.CatalogTopic(in.Name)
	r := s.m.resizeOf(&t, routes)
	r.KeepsOrder, r.Drain = keepsOrder, in.Request.Drain
	if !in.Request.DryRun {
		r.Step = len(routes) - 1
	}
	if begun != nil && !in.Request.DryRun {
		r.Begun = begun.Begun
	}
	return r, nil
})

// ResizeTopic changes a topic's write queues. A resize that preserves the order of keys continues in the background, and [Topic.Resize]
// shows its progress.
func (m *Service) ResizeTopic(ctx context.Context, c *broker.Caller, name string, r ResizeRequest) (Resize, error) {
	run := func(r ResizeRequest) (Resize, error) {
		return resizeOp.Admitted(ctx, m, c, admission.Change, admission.Topic.Named(name), m.Control(), Named[ResizeRequest]{name, r})
	}
	if !r.Drain {
		return run(r)
	}
	trial := r
	trial.DryRun = true
	resize, err := run(trial)
	if err != nil {
		return resize, err
	}
	plan, err := m.planDrain(ctx, c, name, &resize)
	if err == nil && !r.DryRun {
		resize, err = run(r)
	}
	resize.Plan = plan
	return resize, err
}

// Draining reports whether only the removal of the old queues is left.
func (r *Resize) Draining() bool { return r.Drain && len(r.Routes) == 1 }

// Resizable reports whether a resize of the topic can begin.
func (t *Topic) Resizable() bool {
	written := slices.ContainsFunc(t.Shards, func(shard string) bool { c := t.ConfigOn(shard); return c.Writable && c.WriteQueues > 0 })
	return written && (t.Resize == nil || t.Resize.Draining()) && !admin.HasFixedQueues(&entry.Topic{Name: t.Name, Attributes: t.Config.Attributes})
}

// resizing returns the resize of a topic that is under way, or nil.
func (m *Service) resizing(name string) *Resize {
	t, _ := m.catalog.CatalogTopic(name)
	stored, ok := m.catalog.Admin(resizer).ResizingOrDraining(&t)
	if !ok {
		return nil
	}
	r := m.resizeOf(&t, stored.Routes)
	r.Step, r.KeepsOrder, r.Drain, r.Begun = stored.Step, !stored.Draining(), stored.Drain, TimeFromMillis(stored.Begun)
	return &r
}

// resizer is the caller of the work in the background.
var resizer = &broker.Caller{Identity: broker.Identity{Protocol: admission.Resize}}

// barrierRequest is for the barrier of one step at one shard.
type barrierRequest struct {
	barrier.Question
	Queues []int32
	Awaits map[string]barrier.Offsets
}

var (
	raiseBarrierOp = Define("raise-barrier", func(ctx context.Context, s Shard, r barrierRequest) (none struct{}, err error) {
		return none, s.Barriers.Raise(ctx, r.Question, r.Queues)
	})
	completeBarrierOp = Define("complete-barrier", func(ctx context.Context, s Shard, r barrierRequest) (none struct{}, err error) {
		return none, s.Barriers.Complete(ctx, r.Question, r.Awaits)
	})
	queueEndsOp = DefineRead("queue-ends", func(ctx context.Context, s Shard, r barrierRequest) (barrier.Offsets, error) {
		_, err := s.Fence(ctx) // a deposed leader may lack the last messages
		return s.Barriers.Ends(r.Topic, r.Queues), err
	})
	finishedOp = DefineRead("finished-queues", func(_ context.Context, s Shard, r barrierRequest) (bool, error) {
		return s.Barriers.Finished(r.Question, r.Awaits[s.Name]), nil
	})
)

// orphanAge is the age after which a barrier without a resize is considered left over from a restore or a takeover.
const orphanAge = time.Minute

// MayPass is a [barrier.Check].
func (m *Service) MayPass(ctx context.Context, q barrier.Question, awaits map[string]barrier.Offsets) bool {
	if awaits == nil {
		row, _ := resizing.Resizes.Get(m.catalog.Records, q.Topic)
		return row.Value.Begun < q.Begun && m.catalog.Records.Now().Sub(time.UnixMilli(q.Begun)) > orphanAge && m.catalog.Ready() == nil
	}
	shards := slices.DeleteFunc(slices.Sorted(maps.Keys(awaits)), func(shard string) bool { // a shard is dropped only when it is consumed
		return awaits[shard] == nil || !slices.Contains(m.shards(), shard) && !m.inLayout(shard)
	})
	finished, _ := finishedOp.each(ctx, m, resizer, shards, barrierRequest{Question: q, Awaits: awaits})
	return !slices.Contains(finished, false)
}

// inLayout reports whether the cluster's layout has a shard. This node finds a new one only a moment later.
func (m *Service) inLayout(shard string) bool {
	return m.opts.InLayout != nil && m.opts.InLayout(shard)
}

// resizePause is the interval at which resizes are checked.
const resizePause = 250 * time.Millisecond

// RunResizes takes the steps of the resizes while this node leads the control shard, until ctx ends. It sleeps while there are none.
func (m *Service) RunResizes(ctx context.Context) error {
	inForce := map[resizeStep]time.Time{}
	for {
		changed, leadership := resizing.Resizes.Changed(m.catalog.Records), m.catalog.Leader()
		var due <-chan time.Time
		if leadership.Here && resizing.Resizes.Len(m.catalog.Records) > 0 {
			inForce, due = m.advanceResizes(m.catalog.InTerm(ctx, leadership.Term), leadership.Term, inForce), time.After(resizePause)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-leadership.Changed:
		case <-due:
		}
	}
}

// resizeStep identifies a step of a resize. It includes the term, because producers get no routes while there is no leader, so a new leader
// restarts the wait.
type resizeStep struct {
	topic string
	key   barrier.Key
	term  uint64
}

// advanceResizes takes the steps that are due. It gets and returns the times since which the routes of the present steps are in force.
func (m *Service) advanceResizes(ctx context.Context, term uint64, before map[resizeStep]time.Time) map[resizeStep]time.Time {
	inForce := map[resizeStep]time.Time{}
	var due []string
	for row := range resizing.Resizes.Ascend(m.catalog.Records, "") {
		step := resizeStep{row.Key, barrier.Key{Begun: row.Value.Begun, Step: row.Value.Step}, term}
		if inForce[step] = before[step]; inForce[step].IsZero() {
			inForce[step] = time.Now()
		}
		switch aged := time.Since(inForce[step]) >= m.opts.RouteAge(); {
		case row.Value.Draining() && aged:
			due, inForce[step] = append(due, row.Key), time.Now().Add(drainPause-m.opts.RouteAge())
		case !row.Value.Draining() && (aged || row.Value.Step == 0):
			due = append(due, row.Key)
		}
	}
	for some := range slices.Chunk(due, maxResizeSteps) {
		_, errs := leader.Each(some, func(name string) (none struct{}, err error) { return none, m.advanceResize(ctx, name) })
		if err := errors.Join(errs...); err != nil && ctx.Err() == nil {
			m.opts.Throttled.Warn("the resize of a topic waits; it is tried again", "error", err)
		}
	}
	return inForce
}

// maxResizeSteps bounds the steps that are taken at a time.
const maxResizeSteps = 16

// advanceResize ends the present step of a resize, and begins the next one. Each part may be repeated.
func (m *Service) advanceResize(ctx context.Context, name string) error {
	row, _ := resizing.Resizes.Get(m.catalog.Records, name)
	r, next := row.Value, resizing.Resizes.Delete(name)
	t, exists := m.catalog.CatalogTopic(name)
	if !exists || t.ID != r.TopicID {
		return m.catalog.Records.Write(ctx, next.If(row.Version))
	}
	if r.Draining() {
		return m.drain(ctx, &t, row.Version)
	}
	question := func() barrier.Question {
		return barrier.Question{Topic: name, TopicID: r.TopicID, Key: barrier.Key{Begun: r.Begun, Step: r.Step}}
	}
	if r.Step > 0 {
		if err := m.completeBarrier(ctx, question(), &r); err != nil {
			return err
		}
	}
	if r.Step++; r.Step < len(r.Routes) {
		gaining, _ := r.Moves(r.Step)
		if _, err := onQueues(ctx, m, raiseBarrierOp, barrierRequest{Question: question()}, gaining); err != nil {
			return err
		}
		if err := m.catalog.Admin(resizer).SetRoute(ctx, name, &r, r.Step); err != nil {
			return err
		}
		m.Settle(ctx)
		next = resizing.Resizes.Put(name, r)
	} else if r.Drain {
		next = resizing.Resizes.Put(name, resizing.Resize{TopicID: r.TopicID, Begun: r.Begun, Routes: []resizing.Route{r.Last()}, Drain: true})
	}
	return m.catalog.Records.Write(ctx, next.If(row.Version))
}

// completeBarrier tells the barrier of the present step where the messages end that were sent by the route before.
func (m *Service) completeBarrier(ctx context.Context, q barrier.Question, r *resizing.Resize) error {
	gaining, losing := r.Moves(r.Step)
	awaits, err := onQueues(ctx, m, queueEndsOp, barrierRequest{Question: q}, losing)
	if err == nil {
		_, err = onQueues(ctx, m, completeBarrierOp, barrierRequest{Question: q, Awaits: awaits}, gaining)
	}
	return err
}

// onQueues runs an operation at each shard of some queues. The result of a shard that was dropped is zero.
func onQueues[Out any](ctx context.Context, m *Service, op Op[barrierRequest, Out], r barrierRequest, queues map[string][]int32) (map[string]Out, error) {
	shards := slices.Sorted(maps.Keys(queues))
	outs, errs := leader.Each(shards, func(shard string) (Out, error) {
		own := r
		own.Queues = queues[shard]
		out, err := op.On(ctx, m, resizer, shard, own)
		if refusal.Is(err, refusal.NotFound) && !m.inLayout(shard) {
			err = nil
		}
		return out, err
	})
	byShard := map[string]Out{}
	for i, shard := range shards {
		byShard[shard] = outs[i]
	}
	return byShard, errors.Join(errs...)
}
