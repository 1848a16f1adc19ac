package broker

import (
	"cmp"
	"time"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/view/group"
	"github.com/metaqio/metaq/internal/view/offset"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/message"
)

// PullRequest asks for messages of a queue from an offset on. The slices are kept
// only while Pull runs.
type PullRequest struct {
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
	Lite           bool
	Client         *Client // who asks, as far as known by heartbeats; may be nil
}

// PullStatus says what a pull found.
type PullStatus byte

// The statuses; see semantics of RocketMQ's GetMessageStatus.
const (
	Found PullStatus = iota
	NoMatchedMessage
	MessageWasRemoving
	OffsetOverflowOne
	OffsetOverflowBadly
	OffsetTooSmall
	NoMessageInQueue
	OffsetReset
)

// PullResult is what a pull found: bounds of the queue, where to go on, and which records.
type PullResult struct {
	Status       PullStatus
	Next         message.QueueOffset
	Min, Max     message.QueueOffset
	TopicSysFlag int32
	GroupSysFlag int32
	Count        int // of records
}

// pull is a request whose names are looked up and checked.
type pull struct {
	dest   *destination
	group  *group.Group
	queue  *queue.Queue
	filter filter.Filter
	// stale says that the client has changed its subscription, and that it is not known, or
	// not looked up yet, how: there is nothing for it until then.
	stale  bool
	offset message.QueueOffset
	max    int
	reader *reader // who asks, when consumers may know offsets from before; may be nil
	client *Client
	role   role
	member string // under which the server keeps the progress of a member that broadcasts; "": it does not

	rivals []*filter.Filter // of a pop, see popshare.go

	// What place has found.
	reading *reading
	cursor  *pullCursor // may be nil
	share   *share      // nil: no other subgroup has to be minded
	denied  bool        // another client has the lock of the queue
	held    bool        // it waits for one
	locked  bool        // it has the lock of the queue; only known with a share
}

// checkPull checks a request in the order of the protocol, and sets q.
func (p *Pass) checkPull(q *pull, r *PullRequest) error {
	*q = pull{}
	if p.conf.Permission&permRead == 0 {
		return refuse(NoPermission, "the broker[%s] pulling message is forbidden", p.conf.Name)
	}
	if q.group = p.b.groupOf(r.Group); q.group == nil {
		if !p.mayCreateGroup(string(r.Group)) {
			return refuse(GroupNotFound, "subscription group [%s] does not exist, apply first please!", r.Group)
		}
		if !p.b.shard.ReadOnly() {
			return ErrNewGroup
		}
		q.group = &group.Group{Group: entry.DefaultGroup(string(r.Group))} // a later pull makes it
	}
	if !q.group.ConsumeEnable {
		return refuse(NoPermission, "subscription group no permission, %s", r.Group)
	}
	if q.dest = p.find(r.Topic); q.dest == nil && message.IsLight(r.Topic) {
		return ErrNewGroup // it is made for whoever waits for its first message
	}
	if q.dest == nil {
		return refuse(TopicNotFound, "topic[%s] not exist, apply first please!", r.Topic)
	}
	if !q.dest.topic.Readable() {
		return refuse(NoPermission, "the topic[%s] pulling message is forbidden", r.Topic)
	}
	if r.QueueID < 0 || r.QueueID >= q.dest.topic.ReadQueues {
		return refuse(InvalidQueue, "queueId[%d] is illegal, topic:[%s] topicConfig.readQueueNums:[%d]", r.QueueID, r.Topic, q.dest.topic.ReadQueues)
	}
	q.queue = q.dest.queues.Queues[r.QueueID]
	q.client, q.role, q.member = r.Client, p.b.clients.role(r.Client, q.group.Name), p.b.memberOf(q.group, r.Client)
	if r.Offset == offset.None { // the client could not find out where its group is
		r.Offset = p.offsets(q).At(r.QueueID)
	}
	q.offset = r.Offset
	q.max = min(max(int(r.Max), 1), p.conf.MaxPullMessages)
	q.reader = p.b.before.find(q.key(), r.Client)
	var err error
	if q.filter, q.stale, err = p.subscription(r, q.group); err != nil {
		return err
	}
	if q.group.Forbids(r.Topic) {
		return refuse(NoPermission, "the consumer group[%s] is forbidden for topic[%s]", r.Group, r.Topic)
	}
	return p.forMember(q, r.Client)
}

// subscription finds what the pull filters by.
func (p *Pass) subscription(r *PullRequest, g *group.Group) (f filter.Filter, stale bool, err error) {
	if !r.HasExpression {
		return p.b.clients.subscription(r, g)
	}
	if string(r.Expression) != "*" || !filter.IsTag(r.ExpressionType) {
		f, err = p.b.parse(r.ExpressionType, r.Expression)
	}
	return f, false, err
}

// Pull looks for messages. On success with Found, [Pass.AppendRecords] gives the
// records. ErrNewGroup: make the group and pull again; another ErrCold: call
// ColdPull. An empty result may be waited for, see Park.
func (p *Pass) Pull(r *PullRequest) (PullResult, error) {
	q := &p.looked
	if err := p.checkPull(q, r); err != nil {
		return PullResult{}, err
	}
	if r.Commit >= 0 || q.member != "" {
		if err := p.b.checkSubscription(cmp.Or(q.member, q.group.Name), q.dest.topic.Name); err != nil {
			return PullResult{}, err
		}
	}
	if res, moved := p.place(q, r); moved {
		return res, nil
	}
	return p.look(q)
}

// bounds is a result without messages.
func (q *pull) bounds() PullResult {
	return PullResult{
		Next: q.offset, Min: q.queue.Min(), Max: q.queue.End(),
		TopicSysFlag: q.dest.topic.SysFlag, GroupSysFlag: q.group.SysFlag,
	}
}

// look decides by the bounds of the queue and picks entries.
func (p *Pass) look(q *pull) (PullResult, error) {
	res := q.bounds()
	p.entries = p.entries[:0]
	p.pickedOf, p.pickedFor, p.pickedLight = q.dest.topic, q.group, q.dest.queues.Light()
	if !q.within(&res) {
		return res, nil
	}
	return p.pick(q, res)
}

// within says whether there are messages for the pull from its offset on; if not, the result says what there is.
func (q *pull) within(res *PullResult) bool {
	if q.denied || q.stale || q.held {
		res.Status = OffsetOverflowOne
		return false
	}
	if q.offset < res.Min && q.pushed() {
		q.offset, res.Next = res.Min, res.Min
	}
	switch {
	case res.Max == 0:
		res.Status, res.Next = NoMessageInQueue, 0
	case q.offset < res.Min:
		res.Status, res.Next = OffsetTooSmall, res.Min
	case q.offset == res.Max:
		res.Status = OffsetOverflowOne
	case q.offset > res.Max:
		res.Status, res.Next = OffsetOverflowBadly, res.Max
	default:
		return true
	}
	if q.offset > res.Max {
		q.soften(res)
	}
	q.lead(res.Next)
	return false
}

// lead notes that the answer says where to go on.
func (q *pull) lead(to message.QueueOffset) {
	q.reader.lead(to)
	q.cursor.lead(to)
}

// pick chooses the entries of the answer from those in memory.
func (p *Pass) pick(q *pull, res PullResult) (PullResult, error) {
	if q.selects() && p.scanned >= passScans*p.conf.MaxScanBytes {
		return res, ErrCold // others of this pass wait
	}
	want := q.want(p.conf)
	if cap(p.entries) < want {
		p.entries = make([]queue.Entry, 0, want)
	}
	n, err := q.queue.Read(q.offset, p.entries[:want])
	if err != nil {
		return res, ErrCold
	}
	return res, p.choose(q, &res, p.entries[:n], true)
}

// PickedBytes is how many bytes AppendRecords is going to append.
func (p *Pass) PickedBytes() (n int) {
	for i := range p.entries {
		n += int(p.entries[i].Size)
	}
	return n
}

// AppendRecords appends the records of the last Pull that found some. It needs the
// log's memory only; ErrCold, with dst as it was, when that does not have them all.
func (p *Pass) AppendRecords(dst []byte) ([]byte, error) {
	start := len(dst)
	dst, err := p.b.appendRecords(dst, p.entries, true)
	if err == nil {
		p.countGot(len(p.entries), len(dst)-start)
		if p.pickedLight {
			number(dst[start:], p.entries)
		}
	}
	return dst, err
}
