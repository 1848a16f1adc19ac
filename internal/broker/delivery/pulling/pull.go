package pulling

import (
	"bytes"
	"cmp"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// Request asks for messages of a queue from an offset on. The slices are kept
// only while Pull runs.
type Request struct {
	Group, Topic []byte
	QueueID      int32
	Offset       message.QueueOffset
	Max          int32
	// Commit is how far the group has consumed the queue; negative: nothing to commit.
	Commit  message.QueueOffset
	Suspend time.Duration // how long to wait when there is nothing; 0 = not at all
	// Expression filters, when HasExpression says that the request brings its own
	// subscription; else the one of the group's heartbeats counts. The type is told in
	// any case.
	HasExpression  bool
	ExpressionType []byte
	Expression     []byte
	SubVersion     int64
	Lite           bool // it comes from Java's DefaultLitePullConsumer
	Groupless      bool `cbor:"-"` // Group is NoGroup
	MaxBytes       int  `cbor:"-"` // lowers max-pull-bytes, if it is positive
	Uncommitted    bool `cbor:"-"` // see [match.Scan]

	Client      *clients.Client // set by the broker: who asks, as far as known by heartbeats
	UsesOffsets bool            // set by the broker for a lite pull: see [clients.Caller.RecordOffsetUse]
	LeadChecked bool            `cbor:"-"` // set by the broker after [ErrBeyondEnd]
	Loaded      bool            `cbor:"-"` // set by the broker after [ErrLoaded]
}

// ErrBeyondEnd says that a replica has to confirm its lead before it answers a pull, because a successor may have stored the offset.
var ErrBeyondEnd = errors.New("the offset is beyond the end of the queue")

// pull is a request whose names are looked up and checked.
type pull struct {
	match.Scan
	dest    *store.Topic
	group   *group.Group
	version int64 // of the Tx, when these were looked up
	asked   message.QueueOffset
	// stale means that the client has changed its subscription, and the new one is not known or not looked up yet. Until then the pull gets
	// nothing.
	stale  bool
	reader *reader // the consumer's state in the loss guard; may be nil
	client *clients.Client
	role   clients.Role
	member string // under which the server keeps the progress of a member that broadcasts; "": it does not

	admitted admission.AdmittedRead
	barriers readgate.Barriers
	wanted   int           // messages; Max is what the gates allow of them
	wait     time.Duration // if positive, a read gate delays the pull for this long

	// The following fields are set by position.
	reading *reading
	cursor  *pullCursor // may be nil
	share   *share      // nil: no other subgroup has to be minded
	denied  bool        // another client has the lock of the queue
	locked  bool        // it has the lock of the queue; only known with a share

	skippedConsumed bool // the scan has skipped a message that another subgroup has consumed
}

// resolve looks up the group and the queue of a pull, and refuses it if either may not be read.
func (p *Pass) resolve(q *pull, r *Request) error {
	if err := checkShardReadable(p.tx); err != nil {
		return err
	}
	if r.Groupless {
		q.group = noGroup
	} else if err := p.tx.Admit(nil, admission.Use, admission.Resource{Kind: admission.Group, Name: r.Group, Topic: r.Topic}); err != nil {
		return err
	} else if q.group = p.store.GroupOf(r.Group); q.group == nil {
		if !p.tx.Config.MayCreateGroup(string(r.Group)) {
			return refusal.Missing(refusal.GroupNotFound, "subscription group [%s] does not exist, apply first please!", r.Group)
		}
		if !p.store.Shard.ReadOnly() {
			return store.ErrNewGroup
		}
		q.group = &group.Group{Group: entry.DefaultGroup(string(r.Group))} // a later pull makes it
	} else if p.store.MustEstablish(q.group, nil) {
		return store.ErrNewGroup
	}
	if !q.group.ConsumeEnable {
		return refusal.New(refusal.NoPermission, "subscription group no permission, %s", r.Group)
	}
	if q.dest = p.tx.Find(r.Topic); q.dest == nil && message.IsLight(r.Topic) {
		return store.ErrNewGroup // it is made for whoever waits for its first message
	}
	if q.dest == nil {
		return refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist, apply first please!", r.Topic)
	}
	if err := checkTopicReadable(q.dest, r.Topic); err != nil {
		return err
	}
	if r.QueueID < 0 || r.QueueID >= q.dest.Config.ReadQueues {
		return refusal.New(refusal.InvalidQueue, "queueId[%d] is illegal, topic:[%s] topicConfig.readQueueNums:[%d]", r.QueueID, r.Topic, q.dest.Config.ReadQueues)
	}
	q.Queue, q.version = q.dest.Queues.Queues[r.QueueID], p.tx.Version
	return nil
}

// CheckReadable returns the refusal of a pull if the permission of the shard or of the topic forbids reading.
func CheckReadable(tx *store.Tx, t *store.Topic, name []byte) error {
	return cmp.Or(checkShardReadable(tx), checkTopicReadable(t, name))
}

func checkShardReadable(tx *store.Tx) error {
	if tx.Config.Permission&config.PermRead == 0 {
		return refusal.New(refusal.NoPermission, "the broker[%s] pulling message is forbidden", tx.Config.Name)
	}
	return nil
}

func checkTopicReadable(t *store.Topic, name []byte) error {
	if !t.Config.Readable() {
		return refusal.New(refusal.NoPermission, "the topic[%s] pulling message is forbidden", name)
	}
	return nil
}

// forbidden refuses a pull whose group may not read its topic.
func (q *pull) forbidden() error {
	if q.group.Forbids(q.dest.Name) || q.group.Forbids(admission.OwnerTopic(q.dest.Name)) {
		return refusal.New(refusal.NoPermission, "the consumer group[%s] is forbidden for topic[%s]", q.group.Name, q.dest.Name)
	}
	return nil
}

// recheck makes the checks of a new pull again for one that has waited, for messages or for the disk.
func (p *Pass) recheck(q *pull) error {
	if q.version == p.tx.Version {
		return nil
	}
	if q.dest.Queues.Gone() {
		return refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist, it was deleted", q.dest.Name)
	}
	now := *q
	if err := p.resolve(&now, &Request{Group: []byte(q.group.Name), Topic: q.dest.Name, QueueID: q.Queue.ID(), Groupless: q.group == noGroup}); err != nil {
		return err
	}
	*q = now
	return q.forbidden()
}

// checkPull checks a request in the order in which RocketMQ does, and sets q.
func (p *Pass) checkPull(admitted admission.AdmittedRead, q *pull, r *Request) error {
	*q = pull{}
	if err := p.resolve(q, r); err != nil {
		return err
	}
	q.client, q.role, q.member = r.Client, p.clients.Role(r.Client, q.group.Name), p.clients.MemberOf(q.group, r.Client)
	if q.lostRole() {
		return refusal.New(refusal.NotSubscribed, "the consumer's subscription not exist, group: %s: its last heartbeat came over another connection", r.Group)
	}
	if err := p.admitBroadcast(q, r); err != nil {
		return err
	}
	if r.Offset == offset.None { // the client could not find out where its group is
		r.Offset = p.offsets(q).At(r.QueueID)
	}
	q.asked, q.Offset = r.Offset, r.Offset
	q.admitted, q.barriers, q.wanted = admitted, p.store.Gates.Barriers, min(max(int(r.Max), 1), p.tx.Config.MaxPullMessages)
	q.MaxBytes, q.Uncommitted = r.MaxBytes, r.Uncommitted
	if r.Groupless {
		return nil
	}
	q.Group, q.reader = q.group.Name, p.guard.Load().find(q.key(), r.Client)
	var err error
	if q.Filter, q.stale, err = p.subscription(r, q.group); err != nil {
		return err
	}
	if err := q.forbidden(); err != nil {
		return err
	}
	return p.forMember(q, r.Client)
}

// subscription finds what the pull filters by.
func (p *Pass) subscription(r *Request, g *group.Group) (f filter.Filter, stale bool, err error) {
	if !r.HasExpression {
		return p.clients.Subscription(r.Client, g, r.Topic, r.SubVersion, filter.IsTag(r.ExpressionType))
	}
	if string(r.Expression) != "*" || !filter.IsTag(r.ExpressionType) {
		f, err = p.clients.ParseFilter(r.ExpressionType, r.Expression)
	}
	return f, false, err
}

// Pull finds messages, and commits the offset in the request. The answer is valid until the next one; after an idle answer the pull may
// wait, see Park. After ErrNewGroup, call [Service.Prepare] and pull again; after another ErrCold, call [Service.Pull].
func (p *Pass) Pull(admitted admission.AdmittedRead, r *Request) (*Pulled, error) {
	q := &p.looked
	if err := p.checkPull(admitted, q, r); err != nil {
		return nil, err
	}
	if q.Offset > q.Queue.End() && !r.LeadChecked && p.store.Replicated() {
		return nil, ErrBeyondEnd
	}
	if r.Commit >= 0 || q.member != "" {
		if err := p.store.CheckSubscription(cmp.Or(q.member, q.group.Name), q.dest.Config.Name); err != nil {
			return nil, err
		}
	}
	if res, moved := p.leaveFormerTopic(q, r); moved {
		return p.answerOf(q, res), nil
	}
	if res, moved := p.position(q, r); moved {
		return p.answerOf(q, res), nil
	}
	return p.findMessages(q)
}

// bounds returns a result with the bounds of the queue and no messages.
func (q *pull) bounds() Result {
	return Result{
		Asked: q.asked, Next: q.Offset, Min: q.Queue.Min(), Max: q.Queue.End(), Stable: q.Queue.StableEnd(),
		TopicSysFlag: q.dest.Config.SysFlag, GroupSysFlag: q.group.SysFlag,
	}
}

// findMessages checks the pull's offset against the bounds of the queue, and selects index entries.
func (p *Pass) findMessages(q *pull) (*Pulled, error) {
	a := p.answerOf(q, q.bounds())
	if !q.hasMessages(&a.Result) {
		return a, nil
	}
	next, err := p.picker.Pick(&q.Scan)
	if err != nil {
		return nil, err
	}
	a.picked(next)
	return a, nil
}

// hasMessages reports whether there are messages for the pull from its offset on. If not, it sets the status in res.
func (q *pull) hasMessages(res *Result) bool {
	if q.denied || q.stale || q.LeftToOther {
		res.Status = OffsetOverflowOne
		return false
	}
	if q.Offset < res.Min && q.pushed() {
		q.Offset, res.Next = res.Min, res.Min
	}
	switch {
	case res.Max == 0:
		res.Status, res.Next = NoMessageInQueue, 0
	case q.Offset < res.Min:
		res.Status, res.Next, res.Aborted = OffsetTooSmall, res.Min, q.Queue.Isolation().CountAborted(q.Offset, res.Min)
	case q.Offset > res.Max:
		res.Status, res.Next = OffsetOverflowBadly, res.Max
	case q.Offset == res.Max, !q.Uncommitted && q.Offset >= res.Stable:
		res.Status = OffsetOverflowOne
	default:
		return q.passesGates(res)
	}
	if q.Offset > res.Max {
		q.soften(res)
	}
	q.setNext(res.Next)
	return false
}

// passesGates reports whether the read gates allow the pull. A blocked pull is answered like one at the end of its queue.
func (q *pull) passesGates(res *Result) bool {
	reader, grant := q.asReader(), readgate.Grant{Wait: readgate.BarrierPause}
	if end, bounded := q.barriers.End(reader, false); !bounded || end > q.Offset {
		q.End, grant = end, q.admitted.Allow(reader, q.wanted)
	}
	if q.Max, q.wait = grant.Max, grant.Wait; q.wait > 0 {
		res.Status = OffsetOverflowOne
	}
	return q.wait == 0
}

func (q *pull) asReader() readgate.Reader {
	broadcast := q.role.Consumer != nil && !q.role.Divides()
	return readgate.Reader{Group: q.group, Topic: q.dest.Config, Broadcast: broadcast, Queue: q.Queue, Offset: int64(q.Offset)}
}

// setNext records the offset at which the answer tells the consumer to continue.
func (q *pull) setNext(to message.QueueOffset) {
	q.reader.setNext(to)
	q.cursor.setNext(to)
}

// Clone copies a request with everything that it refers to.
func (r *Request) Clone() *Request {
	own := *r
	own.Group, own.Topic, own.ExpressionType, own.Expression = bytes.Clone(r.Group), bytes.Clone(r.Topic), bytes.Clone(r.ExpressionType), bytes.Clone(r.Expression)
	return &own
}
