package queues

import (
	"cmp"
	"context"
	"hash/crc32"
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/lifecycle/retention"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// MaxArgumentBytes bounds the declared arguments of a queue, which each node keeps in memory.
const MaxArgumentBytes = 8 << 10

type declareRequest struct {
	Host, Connection string
	Definition       Definition
	Preferred        []string // shards
}

type deleteRequest struct {
	Topic, Connection string
	ID                int64
	IfUnused          bool
}

var (
	declareOp = leader.Op[declareRequest, message.Position]{Name: "declare-queue", Repeatable: true}
	deleteOp  = leader.Op[deleteRequest, message.Position]{Name: "delete-queue", Repeatable: true}
)

func (s *Service) handleQueues() {
	handleChange(s, declareOp, func(ctx context.Context, c *broker.Caller, r declareRequest) error {
		declare := func(ctx context.Context) (bool, error) { return s.declare(ctx, c, &r) }
		err := s.exclusively(ctx, declare)
		if refusal.Is(err, refusal.Unavailable) { // an earlier topic of the name blocks it until all shards have settled, which they now have
			return s.exclusively(ctx, declare)
		}
		return err
	})
	handleChange(s, renewGrantOp, s.serveRenewal)
	handleChange(s, deleteOp, func(ctx context.Context, c *broker.Caller, r deleteRequest) error {
		return s.exclusively(ctx, func(ctx context.Context) (bool, error) { return s.delete(ctx, c, &r) })
	})
}

// declare creates a queue unless one has its name. REQUIRES: changing.
func (s *Service) declare(ctx context.Context, c *broker.Caller, r *declareRequest) (stored bool, _ error) {
	q := Queue{Definition: r.Definition, Host: r.Host, Topic: TopicOf(r.Host, r.Definition.Name), Creator: s.opts.Routing.CreatorOf(c)}
	if stored, err := s.review(ctx, q.Topic); err != nil || s.queue(q.Topic) != nil {
		return stored, err
	}
	if q.Exclusive {
		q.Owner = r.Connection
	}
	_, q.Adopted = s.control.CatalogTopic(q.Topic)
	_, hasGroup := s.control.Group(q.Topic)
	if err := cmp.Or(s.checkNew(c, &q, q.Adopted, hasGroup), s.admitDeadLetters(c, &q)); err != nil {
		return false, err
	}
	return s.storeNew(ctx, c, q, r.Preferred...)
}

// storeNew creates a queue that has been checked. REQUIRES: changing.
func (s *Service) storeNew(ctx context.Context, c *broker.Caller, q Queue, preferred ...string) (stored bool, _ error) {
	t, _ := s.control.CatalogTopic(q.Topic)
	q.State, q.ID, q.TopicID = creating, int64(s.control.Shard().Applied()), t.ID
	q.DeadLetterGrant = newGrant(&q, q.Creator)
	if err := s.control.RequireFormat(ctx, entry.FormatRouting); err != nil {
		return false, err
	}
	if err := s.control.Records.Write(ctx, table.Put(q.Topic, q)); err != nil {
		return false, err
	}
	s.usage.recordCreation(s.control.Leader().Term, &q)
	return true, s.finishCreation(ctx, c, q, preferred...)
}

func (s *Service) checkNew(c *broker.Caller, q *Queue, hasTopic, hasGroup bool) error {
	switch shown := names.ShownTopic(q.Topic); {
	case len(q.Arguments) > MaxArgumentBytes:
		return refusal.New(refusal.InvalidParameter, "the arguments of queue '%s' have %d bytes, the limit is %d", q.Name, len(q.Arguments), MaxArgumentBytes)
	case q.Name == "" || s.opts.Manage.SystemTopics()(q.Topic) || message.IsSystemGroup(q.Topic) || message.IsPredefinedGroup(q.Topic):
		return refusal.New(refusal.InvalidName, "the queue name '%s' is reserved by the server", q.Name)
	case q.Adopted && (q.temporary() || q.Settings.MaxPriority > 0):
		return refusal.New(refusal.Conflict, "topic %s exists already, so its queue cannot be exclusive, be deleted automatically or have priorities", shown)
	case q.Adopted:
		if err := s.opts.Manage.Admit(c, admission.Consume, admission.Consumption(q.Topic, q.Topic)); err != nil || hasGroup {
			return err
		}
		return s.admitGroup(c, q)
	case hasGroup && !hasTopic:
		return refusal.New(refusal.Conflict, "a queue needs the group of its name, and group %s exists already without such a topic", shown)
	}
	return s.opts.Routing.AdmitDeclaration(c, admission.Topic.Named(q.Topic))
}

func (s *Service) admitGroup(c *broker.Caller, q *Queue) error {
	if s.control.Config().MayCreateGroup(q.Topic) {
		return nil
	}
	return s.opts.Manage.Admit(c, admission.Create, admission.Group.Named(q.Topic))
}

// finishCreation creates the topic and the group of a queue, as far as they are missing. If that is refused, it removes the queue again.
// REQUIRES: changing.
func (s *Service) finishCreation(ctx context.Context, c *broker.Caller, q Queue, preferred ...string) error {
	var err error
	if _, exists := s.control.CatalogTopic(q.Topic); !exists && !q.Adopted {
		err = s.control.Admin(c).PutTopic(ctx, s.newTopic(&q, preferred))
	}
	if _, exists := s.control.Group(q.Topic); !exists && err == nil {
		g := entry.DefaultGroup(q.Topic)
		g.RetryMaxTimes, g.RetryQueues = math.MaxInt32, 0 // a returned message stays in its place
		err = s.control.Admin(c).PutGroup(ctx, g)
	}
	t, _ := s.control.CatalogTopic(q.Topic)
	q.TopicID, q.State = t.ID, ready
	if err != nil {
		_ = s.remove(ctx, c, q) // else the next review tries again
		return manage.WithDefaultReason(err, refusal.InvalidParameter)
	}
	return s.control.Records.WriteSynced(ctx, table.Put(q.Topic, q))
}

func (s *Service) newTopic(q *Queue, preferred []string) entry.Topic {
	levels := int32(q.Settings.MaxPriority) + 1
	t := entry.Topic{Name: q.Topic, ReadQueues: levels, WriteQueues: levels, Perm: config.PermReadWrite, Attributes: map[string]string{
		"+" + retention.AttributeUnconsumed: retention.KeepUnconsumed,
	}}
	if levels > 1 {
		t.Attributes["+"+sending.AttributeMessageType] = sending.TypePriority
	}
	if s.opts.Router.Clustered() {
		t.Attributes["+"+sending.AttributeShard] = s.chooseShard(q.Topic, preferred)
	}
	return t
}

// localShards lists the shards that this node leads. A queue on such a shard saves its clients a hop for each message.
func (s *Service) localShards() []string {
	return slices.DeleteFunc(slices.Clone(s.opts.Router.Shards()), func(shard string) bool { return !s.opts.Router.Leader(shard).Here })
}

// chooseShard spreads queues by their names over the shards that take messages now, and over the preferred ones if any of those do.
func (s *Service) chooseShard(topic string, preferred []string) string {
	shards := s.control.Registry.ChooseShards(1)
	if len(shards) == 0 {
		shards = slices.DeleteFunc(slices.Clone(s.opts.Router.ShardsWithLeader()), func(shard string) bool {
			return s.control.Config().SettingsOf(shard).Permission&config.PermWrite == 0
		})
	}
	if len(shards) == 0 {
		return s.opts.Router.Control()
	}
	if both := slices.DeleteFunc(slices.Clone(shards), func(shard string) bool { return !slices.Contains(preferred, shard) }); len(both) > 0 {
		shards = both
	}
	return shards[crc32.ChecksumIEEE([]byte(topic))%uint32(len(shards))]
}

// delete serves a client's request. REQUIRES: changing.
func (s *Service) delete(ctx context.Context, c *broker.Caller, r *deleteRequest) (stored bool, _ error) {
	q := s.queue(r.Topic)
	if q == nil || q.ID != r.ID {
		return s.review(ctx, r.Topic)
	}
	err := q.checkOwner(r.Connection)
	if err == nil && !q.Exclusive {
		declaredBy := q.Creator.User
		if !s.opts.Routing.CreatorOf(c).Since.Equal(q.Creator.Since) { // the caller may have the name of a removed user
			declaredBy = access.Former(declaredBy)
		}
		err = s.opts.Routing.AdmitRemoval(c, admission.Topic.Named(q.Topic), declaredBy)
	}
	if err == nil && r.IfUnused && s.usage.consumers(s.control.Leader().Term, q) > 0 {
		err = refusal.New(refusal.Conflict, "queue '%s' in vhost '%s' in use", q.Name, q.Host)
	}
	if err != nil {
		return false, err
	}
	return true, s.remove(ctx, c, *q)
}

// remove deletes a queue with its bindings, its group and their topics. Each step can be repeated. REQUIRES: changing.
func (s *Service) remove(ctx context.Context, c *broker.Caller, q Queue) (err error) {
	defer func() {
		if err != nil { // nobody reports the end of a queue's last use twice
			s.usage.scheduleAt(q.Topic, time.Now().Add(reviewRetryPause))
		}
	}()
	if q.State != deleting {
		q.State = deleting
		if err := s.control.Records.Write(ctx, table.Put(q.Topic, q)); err != nil {
			return err
		}
	}
	if s.hasTopic(&q) {
		err := s.opts.Routing.RemoveBindingsTo(ctx, c, q.Topic)
		if err == nil && !q.Adopted {
			err = s.control.Admin(c).DeleteTopic(ctx, q.Topic)
		}
		if err != nil {
			return err
		}
	}
	_, hasTopic := s.control.CatalogTopic(q.Topic)
	if _, hasGroup := s.control.Group(q.Topic); hasGroup && !hasTopic && !q.Adopted {
		if err := s.control.Admin(c).DeleteGroup(ctx, q.Topic, true); err != nil {
			return err
		}
	}
	if !q.Adopted {
		if err := s.removeLeftovers(ctx, c, q.Topic); err != nil {
			return err
		}
	}
	return s.control.Records.WriteSynced(ctx, table.Delete(q.Topic))
}
