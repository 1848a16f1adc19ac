package pulling

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A group with a coordinator reads without naming itself, and the coordinator decides whose commits count. So rules.go does not apply.

// NoGroup stands for all readers without a group, in metrics and in the budget of disk reads.
var NoGroup = []byte(metrics.NoGroup)

var noGroup = &group.Group{Group: entry.DefaultGroup(string(NoGroup))}

// QueueOffset is a commit in a queue of a topic.
type QueueOffset struct {
	Topic       string
	TopicID     uint64 `cbor:",omitempty"` // if it is not 0, the commit is only for that topic of the name
	Queue       int32
	Offset      message.QueueOffset
	Metadata    string `cbor:",omitempty"`
	LeaderEpoch *int32 `cbor:",omitempty"` // nil: none
}

func (o *QueueOffset) stated() entry.StatedCommit {
	c := entry.StatedCommit{Offset: o.Offset, LeaderEpoch: entry.NoEpoch, Metadata: o.Metadata}
	if o.LeaderEpoch != nil {
		c.LeaderEpoch = *o.LeaderEpoch
	}
	return c
}

// maxMetadataBytes bounds the metadata of all commits in a shard, which stay in memory. Requests in flight may exceed it.
const maxMetadataBytes = 256 << 20

// SetRequest stores commits of a group, one for each queue at most. [Service.OffsetsOf] returns them exactly as they are.
//
// The group's offset, from which lag, drains and other protocols go on, is never beyond the end of its queue: the group has not read the
// messages that will get those offsets. So a commit beyond the end leaves the offset where it is, and a negative one removes it.
type SetRequest struct {
	Group   string
	Offsets []QueueOffset
	// ByMember refuses an offset whose queue was reset since [Service.EndResets]. Otherwise the offset replaces that reset.
	ByMember bool
	// DryRun only checks the offsets, and makes their group. A transaction stores them later, by [Service.ApplyOffsets].
	DryRun bool `cbor:",omitempty"`
}

var (
	errWasReset   = &refusal.Error{Reason: refusal.Conflict, Detail: refusal.WasReset, Text: "the offset was reset since the member read it"}
	errOutdated   = &refusal.Error{Reason: refusal.Busy, Text: "the commit might overwrite a later commit"}
	errRecentLoss = errors.New("the shard may have lost messages in the last minutes, and new ones get their offsets")
)

// SetOffsets returns when the offsets are stored, with a refusal for each one that is not.
// A request may arrive after a later one, so a commit replaces one that is not lower only if isCurrent confirms that the coordinator
// still waits for it.
func (s *Service) SetOffsets(ctx context.Context, c *clients.Caller, r *SetRequest, isCurrent func() bool) ([]*refusal.Error, error) {
	if err := cmp.Or(
		s.store.Admit(&c.Identity, admission.Commit, admission.Group.Named(r.Group)), s.store.Admit(nil, admission.Use, admission.Group.Named(r.Group)),
		s.clients.CheckProtocol(r.Group, c.Protocol),
	); err != nil {
		return nil, err
	}
	if err := s.registry.EnsureGroupsWith(ctx, []string{r.Group}, clients.NewGroupAttributes(c)); err != nil {
		return nil, err
	}
	s.clients.RecordKafkaCommit(r.Group)
	plan := s.planCommits(r)
	if plan.states {
		if plan.olderNode = s.store.CheckFormat(entry.FormatStatedCommits); plan.olderNode == nil {
			if err := s.store.RequireFormat(ctx, entry.FormatStatedCommits); err != nil {
				return nil, err
			}
		}
	}
	if plan.replaces && !r.DryRun && !isCurrent() {
		return nil, errOutdated
	}
	p, refusals := s.begin(), make([]*refusal.Error, len(r.Offsets))
	for i := range r.Offsets {
		if err := p.setOffset(c, r, &plan, i); err != nil {
			refusals[i] = refusal.Of(err)
		}
	}
	p.tx.Durable = true
	return refusals, p.tx.Commit(ctx)
}

// ApplyOffsets stores the offsets of a committed transaction in one synced entry with the command that ends it. Rights and limits were
// checked by a dry run. It leaves out the offsets of deleted topics, and those that were reset, whose groups it returns.
func (s *Service) ApplyOffsets(ctx context.Context, requests []SetRequest, end entry.Command) (reset []string, _ error) {
	server := &clients.Caller{Identity: admission.ServerIdentity()}
	for _, r := range requests { // a group may have expired since; one that cannot be made again still gets its offsets
		err := s.registry.EnsureGroupsWith(ctx, []string{r.Group}, map[string]string{entry.AttributeExpires: "true"})
		if err != nil && (ctx.Err() != nil || store.AffectsShard(err)) {
			return nil, err
		}
	}
	p := s.begin()
	for k := range requests {
		for i := range requests[k].Offsets {
			if err := p.setOffset(server, &requests[k], &commitPlan{decided: true}, i); errors.Is(err, errWasReset) {
				reset = append(reset, requests[k].Group)
			}
		}
	}
	p.tx.Batch.Command(end)
	p.tx.Durable, p.tx.Batch.Sync = true, true
	return slices.Compact(reset), p.tx.Commit(ctx)
}

// commitPlan is what is known about a request before anything that may block.
type commitPlan struct {
	before    []message.QueueOffset // the offsets that the request would replace
	replaces  bool                  // a commit differs from the stored one, and is not higher
	states    bool                  // a commit says more than the group's offset can
	olderNode error                 // why such a commit cannot be stored
	decided   bool                  // the offsets are those of a committed transaction, so no limit may refuse them
}

func (s *Service) planCommits(r *SetRequest) commitPlan {
	tx := s.store.Begin()
	defer tx.Unlock()
	plan := commitPlan{before: make([]message.QueueOffset, len(r.Offsets))}
	for i, o := range r.Offsets {
		t, q, want := tx.Offsets(r.Group, o.Topic), tx.Find([]byte(o.Topic)).Queue(o.Queue), o.stated()
		stored, _ := t.Stated(o.Queue)
		plan.before[i] = t.At(o.Queue)
		plan.replaces = plan.replaces || o.Offset < plan.before[i] || o.Offset <= stored.Offset && want != stored
		plan.states = plan.states || q != nil && (o.Offset < 0 || o.Offset > q.End() || want != entry.PlainCommit(o.Offset))
	}
	return plan
}

// setOffset puts the commit with an index of the request into the batch.
func (p *Pass) setOffset(c *clients.Caller, r *SetRequest, plan *commitPlan, i int) error {
	o, want := groupQueue{r.Group, r.Offsets[i].Topic, r.Offsets[i].Queue}, r.Offsets[i].stated()
	if err := p.tx.Admit(&c.Identity, admission.Commit, admission.Consumption(o.group, o.topic)); err != nil {
		return err
	}
	topic := p.tx.Find([]byte(o.topic))
	q := topic.Queue(o.queue)
	if id := r.Offsets[i].TopicID; q == nil || id != 0 && id != topic.Config.ID {
		return refusal.New(refusal.TopicNotFound, "shard %s has no queue %d of topic %s", p.tx.Config.Name, o.queue, o.topic)
	}
	if plan.olderNode != nil {
		want = entry.PlainCommit(want.Offset)
	}
	t := p.tx.Offsets(o.group, o.topic)
	at, pending := t.At(o.queue), t.Pending(o.queue)
	stored, exists := t.Stated(o.queue)
	err := cmp.Or(p.checkRange(o, q, want.Offset, plan), p.checkMetadata(&want, &stored), p.store.CheckSubscription(o.group, o.topic))
	if err != nil && !plan.decided {
		return err
	}
	to := entry.QueueAt{Queue: o.queue, Offset: max(want.Offset, offset.None)}
	if to.Offset > q.End() {
		to.Offset = at
	}
	var stated *entry.StatedCommit
	if want.Offset < 0 || want != entry.PlainCommit(to.Offset) {
		stated = new(want)
	}
	switch {
	case r.ByMember && (pending || p.store.Resetting(o.group, o.topic)):
		return errWasReset
	case r.DryRun:
	case !plan.decided && (to.Offset < at && at != plan.before[i] || stated != nil && !plan.states): // the latter if the topic was made again meanwhile
		return errOutdated
	case pending || to.Offset < at:
		p.replaceOffset(o, to.Offset, c.Actor(), stated)
	case to.Offset > at:
		p.tx.ForwardStated(o.group, o.topic, to, stated)
		p.gets.Committed(o.topic, o.group, o.queue, to.Offset)
		p.store.Skips.Committed(store.Reader{Group: o.group, Topic: q.Topic(), Queue: o.queue}, at, to.Offset)
		if at != offset.None { // a first commit does not say where its consumer began
			p.gets.CountCommitted(o.topic, o.group, int64(max(to.Offset-max(at, q.Min()), 0)))
		}
	case !exists || want != stored || t.Announced(o.queue): // the answer has to wait for an offset that is only announced
		p.tx.ForwardStated(o.group, o.topic, to, stated)
	}
	return nil
}

// checkRange refuses an offset that its queue does not have, if the commit cannot be stored or may count lost messages.
func (p *Pass) checkRange(o groupQueue, q *queue.Queue, off message.QueueOffset, plan *commitPlan) error {
	why := plan.olderNode
	if why == nil && off > q.End() && p.guard.Load().recent() {
		why = errRecentLoss
	}
	if why == nil || off >= 0 && off <= q.End() {
		return nil
	}
	return refusal.New(refusal.NoMessage,
		"queue %d of topic %s ends at offset %d, so it has no offset %d: %v", o.queue, o.topic, q.End(), off, why)
}

func (p *Pass) checkMetadata(want, stored *entry.StatedCommit) error {
	const shortBytes = 256 // some clients send their member ID with each commit, and others must not be able to stop those commits
	if more := len(want.Metadata) - len(stored.Metadata); more > 0 && len(want.Metadata) > shortBytes && p.store.Offsets.MetadataBytes()+more > maxMetadataBytes {
		return refusal.New(refusal.MessageIllegal,
			"the commits in shard %s have reached the limit of %d bytes of metadata: delete unused groups", p.tx.Config.Name, maxMetadataBytes)
	}
	return nil
}

// replaceOffset sets an offset to any value. It ends a pending reset first, because that would make the view ignore the new offset.
func (p *Pass) replaceOffset(o groupQueue, to message.QueueOffset, actor string, stated *entry.StatedCommit) {
	if t := p.tx.Offsets(o.group, o.topic); t.Pending(o.queue) {
		p.endReset(o.group, o, t, nil)
	}
	p.tx.RewindStated(o.group, o.topic, entry.QueueAt{Queue: o.queue, Offset: to}, false, actor, stated)
}

// EndResets ends the pending resets of a group, once no member has a position from before them.
func (s *Service) EndResets(ctx context.Context, group string) error {
	p := s.begin()
	for _, topic := range s.store.Offsets.TopicsOf(group) {
		t := s.store.Offsets.Named(group, topic)
		for id := range t.Queues() {
			if t.Pending(id) {
				p.endReset(group, groupQueue{group, topic, id}, t, nil)
			}
		}
	}
	return p.tx.Commit(ctx)
}

// OffsetsOf lists the stored commits of a group in the topics that the caller may read with it.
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
		for id := range t.Queues() {
			stated, ok := t.Stated(id)
			if !ok {
				continue
			}
			o := QueueOffset{Topic: topic, Queue: id, Offset: stated.Offset, Metadata: stated.Metadata}
			if stated.LeaderEpoch != entry.NoEpoch {
				o.LeaderEpoch = new(stated.LeaderEpoch)
			}
			list = append(list, o)
		}
	}
	return list, nil
}
