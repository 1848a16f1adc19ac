package queues

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// This file has an operator's changes. They need the rights of the same changes of the topic and the group, and ignore the owner of an
// exclusive queue. They run at the leader of the control shard, whose audit trail gets them.

// Purged is the result of a purge.
type Purged struct {
	Messages int64 `json:"messages" doc:"That were ready, and are dropped."`
}

// Purge drops the ready messages of a queue. Its group skips them, so they stay in the topic until retention takes them.
func (s *Service) Purge(ctx context.Context, c *broker.Caller, host, name string) (Purged, error) {
	q, err := s.find(c, admission.ChangeOffsets, host, name)
	if err != nil {
		return Purged{}, err
	}
	return s.purgeAudited(ctx, c, q)
}

func (s *Service) purgeAudited(ctx context.Context, c *broker.Caller, q *Queue) (p Purged, err error) {
	ctx, cancel := s.control.Audit.WithGracePeriod(ctx)
	defer cancel()
	for _, shard := range s.shardsOf(q) {
		n, failure := s.session.PurgeReady(ctx, shard, q.Topic, q.Topic)
		p.Messages, err = p.Messages+n, cmp.Or(err, failure)
	}
	if err == nil || p.Messages > 0 {
		s.control.Audit.RecordCompleted(ctx, c, audit.Change{Action: "purge", Kind: "group", Name: q.Topic, Before: p})
	}
	return p, err
}

// Conditions keep a queue from being deleted.
type Conditions struct {
	IfUnused bool `query:"if_unused" doc:"Refuse if it has consumers."`
	IfEmpty  bool `query:"if_empty" doc:"Refuse if it has ready or unacknowledged messages."`
}

// Delete deletes a queue with its topic, its group and its bindings. An adopted topic stays with its group, which skips its ready messages.
func (s *Service) Delete(ctx context.Context, c *broker.Caller, host, name string, when Conditions) error {
	host = cmp.Or(host, DefaultHost)
	if err := s.opts.Manage.Admit(c, admission.Delete, admission.Topic.Named(TopicOf(host, name))); err != nil {
		return err
	}
	q, err := s.existing(host, name)
	if err == nil && q.Adopted {
		err = s.opts.Manage.Admit(c, admission.ChangeOffsets, admission.Consumption(q.Topic, q.Topic))
	}
	if err == nil && when.IfEmpty {
		err = s.requireEmpty(ctx, c, q)
	}
	if err != nil {
		return err
	}
	change := audit.Change{Action: "delete queue", Kind: "topic", Name: q.Topic, Before: map[string]any{"vhost": q.Host, "name": q.Name, "settings": q.Settings.shown()}}
	err = s.control.Audit.Do(ctx, c, &change, func(ctx context.Context) error {
		return callChange(ctx, s, c.Identity, deleteOp, deleteRequest{Topic: q.Topic, Connection: q.Owner, ID: q.ID, IfUnused: when.IfUnused})
	})
	if err == nil && q.Adopted {
		_, err = s.purgeAudited(ctx, c, q)
	}
	return err
}

func (s *Service) requireEmpty(ctx context.Context, c *broker.Caller, q *Queue) error {
	depths, missing, err := s.depths(ctx, c, []*Queue{q})
	if d := depths[q.Topic]; d.Ready+d.Leased > 0 {
		return refusal.New(refusal.Conflict, "queue '%s' in vhost '%s' is not empty: %d ready, %d unacknowledged", q.Name, q.Host, d.Ready, d.Leased)
	}
	return manage.RequireAll(missing[q.Topic], err)
}
