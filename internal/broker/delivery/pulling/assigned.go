package pulling

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// A group with a coordinator reads without naming itself, and the coordinator decides whose commits count. So rules.go does not apply.

// NoGroup stands for all readers without a group, in metrics and in the budget of disk reads.
var NoGroup = []byte(metrics.NoGroup)

var noGroup = &group.Group{Group: entry.DefaultGroup(string(NoGroup))}

// QueueOffset is an offset in a queue of a topic.
type QueueOffset struct {
	Topic  string
	Queue  int32
	Offset message.QueueOffset
}

// SetRequest stores offsets of a group exactly as they are.
type SetRequest struct {
	Group   string
	Offsets []QueueOffset
	// ByMember refuses an offset whose queue was reset since [Service.EndResets]. Otherwise the offset replaces that reset.
	ByMember bool
}

var (
	errWasReset = &refusal.Error{Reason: refusal.Conflict, Detail: refusal.WasReset, Text: "the offset was reset since the member read it"}
	errOutdated = &refusal.Error{Reason: refusal.Busy, Text: "the commit might overwrite a later commit"}
)

// SetOffsets returns when the offsets are stored, with a refusal for each one that is not.
// A request may arrive after a later one, so it lowers an offset only if isCurrent confirms that the coordinator still waits for it.
func (s *Service) SetOffsets(ctx context.Context, c *clients.Caller, r *SetRequest, isCurrent func() bool) ([]*refusal.Error, error) {
	if err := cmp.Or(
		s.store.Admit(&c.Identity, admission.Commit, admission.Group.Named(r.Group)), s.store.Admit(nil, admission.Use, admission.Group.Named(r.Group)),
		s.clients.CheckProtocol(r.Group, c.Protocol),
	); err != nil {
		return nil, err
	}
	if err := s.registry.EnsureGroups(ctx, []string{r.Group}); err != nil {
		return nil, err
	}
	s.clients.RecordKafkaCommit(r.Group)
	before, lowers := s.storedOffsets(r)
	if lowers && !isCurrent() {
		return nil, errOutdated
	}
	p, refusals := s.begin(), make([]*refusal.Error, len(r.Offsets))
	for i, o := range r.Offsets {
		if err := p.setOffset(c, r, o, before[i]); err != nil {
			refusals[i] = refusal.Of(err)
		}
	}
	p.tx.Durable = true
	return refusals, p.tx.Commit(ctx)
}

// storedOffsets returns the offsets that a request would replace, and whether it lowers any.
func (s *Service) storedOffsets(r *SetRequest) (stored []message.QueueOffset, lowers bool) {
	tx := s.store.Begin()
	defer tx.Unlock()
	stored = make([]message.QueueOffset, len(r.Offsets))
	for i, o := range r.Offsets {
		stored[i] = s.store.Offsets.Named(r.Group, o.Topic).At(o.Queue)
		lowers = lowers || o.Offset < stored[i]
	}
	return stored, lowers
}

func (p *Pass) setOffset(c *clients.Caller, r *SetRequest, to QueueOffset, before message.QueueOffset) error {
	if err := p.tx.Admit(&c.Identity, admission.Commit, admission.Consumption(r.Group, to.Topic)); err != nil {
		return err
	}
	q := p.tx.Find([]byte(to.Topic)).Queue(to.Queue)
	switch {
	case q == nil:
		return refusal.New(refusal.TopicNotFound, "shard %s has no queue %d of topic %s", p.tx.Config.Name, to.Queue, to.Topic)
	case to.Offset < 0 || to.Offset > q.End():
		return refusal.New(refusal.NoMessage, "queue %d of topic %s ends at offset %d, so it has no offset %d", to.Queue, to.Topic, q.End(), to.Offset)
	}
	if err := p.store.CheckSubscription(r.Group, to.Topic); err != nil {
		return err
	}
	o, t := groupQueue{r.Group, to.Topic, to.Queue}, p.tx.Offsets(r.Group, to.Topic)
	switch at, pending := t.At(o.queue), t.Pending(o.queue); {
	case r.ByMember && (pending || p.store.Resetting(o.group, o.topic)):
		return errWasReset
	case to.Offset < at && at != before:
		return errOutdated
	case pending || to.Offset < at:
		p.rewind(o.group, o, to.Offset, false, c.Actor())
	case to.Offset > at:
		p.forward(o.group, o, to.Offset)
		if at != offset.None { // a first commit does not say where its consumer began
			p.gets.CountCommitted(o.topic, o.group, int64(max(to.Offset-max(at, q.Min()), 0)))
		}
	default:
		p.awaitAnnounced(o.group, o, at)
	}
	return nil
}

// EndResets ends the pending resets of a group, once no member has a position from before them.
func (s *Service) EndResets(ctx context.Context, group string) error {
	p := s.begin()
	for _, topic := range s.store.Offsets.TopicsOf(group) {
		t := s.store.Offsets.Named(group, topic)
		for queue := range t.Queues() {
			if t.Pending(queue) {
				p.endReset(group, groupQueue{group, topic, queue}, t, nil)
			}
		}
	}
	return p.tx.Commit(ctx)
}

// OffsetsOf lists the offsets of a group in the topics that the caller may read with it.
func (s *Service) OffsetsOf(ctx context.Context, c *clients.Caller, group string) (list []QueueOffset, _ error) {
	if err := s.store.Admit(&c.Identity, admission.ReadProgress, admission.Group.Named(group)); err != nil {
		return nil, err
	}
	if s.store.StillLeads(ctx) != nil {
		return nil, refusal.ErrFollower
	}
	tx := s.store.Begin()
	defer tx.Unlock()
	for _, topic := range s.store.Offsets.TopicsOf(group) {
		if !admission.Permits(&tx.Admission, &c.Identity, admission.ReadProgress, admission.Consumption(group, topic)) {
			continue
		}
		t := s.store.Offsets.Named(group, topic)
		for queue := range t.Queues() {
			if at := t.At(queue); at != offset.None {
				list = append(list, QueueOffset{topic, queue, at})
			}
		}
	}
	return list, nil
}
