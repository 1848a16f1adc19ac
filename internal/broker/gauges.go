package broker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/view/offset"
	"github.com/metaqio/metaq/message"
)

// Gauges are what a broker has at one moment.
type Gauges struct {
	Topics, Queues, Groups int

	Clients        int // that have sent a heartbeat
	Consumers      int // memberships in consumer groups
	ConsumerGroups int // with members
	ProducerGroups int // with members

	Timers       int           // messages that wait for their time
	TimerNext    time.Time     // when the first of them is due; zero when there is none, or another node delivers them
	TimerOverdue time.Duration // how long the first of them is late; 0 when none is

	Transactions   int           // that nobody has decided
	TransactionAge time.Duration // of the oldest of them; 0 when there is none

	Dedup, DedupBytes, DedupLimit int // messages in the windows of topics that store once, their memory, and how many there may be

	Popped int // messages that groups have popped and not acknowledged, but for those in order

	Waiting, WaitingLimit                  int64 // pulls and pops that wait for messages
	Replies, ReplyLimit                    int   // on their way to who asked
	PoolRunning, PoolWaiting, PoolCapacity int   // requests that may block: on goroutines, behind them, and the limit of those behind
}

// Gauges collects what there is.
func (b *Broker) Gauges() Gauges {
	g := Gauges{Waiting: b.waiting.Load(), WaitingLimit: int64(b.conf.Load().MaxWaiters), PoolCapacity: b.pool.limit + b.readers.limit}
	now := b.now()
	b.shard.RLock()
	g.Topics, g.Queues, g.Groups, g.Timers = b.topics.Len(), b.queues.Queues(), b.groups.Len(), b.timers.Len()
	if at := b.nextTimer.Load(); at != 0 && g.Timers > 0 {
		g.TimerNext, g.TimerOverdue = time.UnixMilli(at), time.Duration(max(now-at, 0))*time.Millisecond
	}
	g.Transactions, g.Popped = b.txns.Len(), b.pops.Len()
	if o, ok := b.txns.Oldest(); ok {
		g.TransactionAge = time.Duration(max(now-o.Stored, 0)) * time.Millisecond
	}
	g.Dedup, g.DedupBytes, _ = b.windows.Usage()
	g.DedupLimit = b.conf.Load().MaxDedup
	b.shard.RUnlock()
	b.replies.mu.Lock()
	g.Replies, g.ReplyLimit = b.replies.n, b.conf.Load().MaxReplies
	b.replies.mu.Unlock()
	for _, p := range []*pool{b.pool, b.readers} {
		running, waiting := p.load()
		g.PoolRunning, g.PoolWaiting = g.PoolRunning+running, g.PoolWaiting+waiting
	}
	t := b.clients
	t.mu.RLock()
	defer t.mu.RUnlock()
	g.Clients, g.ConsumerGroups, g.ProducerGroups = len(t.all), len(t.groups), len(t.producers)
	for _, members := range t.groups {
		g.Consumers += len(members)
	}
	return g
}

// Errors of Ready.
var (
	errNotLeading = errors.New("this node does not lead the shard")
	errFailed     = errors.New("the shard has failed or is stopping")
)

// Ready is nil while sends are accepted, else why they are not.
func (b *Broker) Ready() error {
	if err := b.shard.Failure(); err != nil {
		return fmt.Errorf("%w: %w", errFailed, err)
	}
	if err := b.shard.WhyFull(); err != nil {
		return AsError(err)
	}
	if !b.shard.Leads() {
		return errNotLeading
	}
	if why := b.refusing.Load(); why != nil {
		return why
	}
	return b.shard.Hangs()
}

// GroupLag is how far a group is behind in a topic.
type GroupLag struct {
	Group, Topic string
	Messages     int64 // stored, and not consumed yet
	Members      int   // of the group, connected
	Lost         int64 // given up by retention before the group had consumed them
}

// Lags tells how far the groups are behind in the topics in which they have offsets, of the limit pairs with the most
// messages; left is how many pairs there are beside those. Pairs come in the order of their names.
func (b *Broker) Lags(limit int) (list []GroupLag, left int) {
	for _, p := range b.pairs("") { // the lock is taken for each, so that folding goes on
		l := GroupLag{Group: p.group, Topic: p.topic}
		var ok bool
		if l.Messages, l.Lost, ok = b.lag(l.Group, l.Topic); ok {
			list = append(list, l)
		}
	}
	if limit = max(limit, 0); len(list) > limit {
		left = len(list) - limit
		slices.SortStableFunc(list, func(x, y GroupLag) int { return cmp.Compare(y.Messages, x.Messages) })
		list = list[:limit]
		slices.SortFunc(list, func(x, y GroupLag) int {
			return cmp.Or(cmp.Compare(x.Group, y.Group), cmp.Compare(x.Topic, y.Topic))
		})
	}
	t := b.clients
	t.mu.RLock()
	defer t.mu.RUnlock()
	for i := range list {
		list[i].Members = len(t.groups[list[i].Group])
	}
	return list, left
}

// lag counts what is in the queues of a topic behind a group's offsets; where it has none, everything is. Lost is what
// would be there too if retention had left it. It is false for a topic that is gone.
func (b *Broker) lag(group, topic string) (n, lost int64, ok bool) {
	b.shard.RLock()
	defer b.shard.RUnlock()
	t := b.queues.Topic([]byte(topic))
	if t == nil {
		return 0, 0, false
	}
	offsets := b.offsets.Of([]byte(group), []byte(topic))
	for _, q := range t.Queues {
		at := offsets.At(q.ID()) // a queue without an offset has None, which is less than any
		n += int64(max(q.End()-max(at, q.Min()), message.QueueOffset(0)))
		if at != offset.None {
			lost += int64(max(q.Min()-at, message.QueueOffset(0)))
		}
	}
	return n, lost, true
}
