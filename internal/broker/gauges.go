package broker

import (
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/pool"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Gauges are the current counts and ages of a broker, for metrics.
type Gauges struct {
	Topics, Queues, Groups int

	clients.Counts

	Timers       int           // pending delayed messages
	TimerNext    time.Time     // when the first of them is due; zero when there is none, or another node delivers them
	TimerOverdue time.Duration // how long the first of them is late; 0 when none is

	Transactions     int           // open transactions
	TransactionAge   time.Duration // of the oldest of them; 0 when there is none
	TransactionGroup string        // the producer group of the oldest transaction

	Branches  int           // of XA: prepared, or decided by an operator and not forgotten
	BranchAge time.Duration // of the oldest of them; 0 when there is none

	KafkaTransactions sample.KafkaTransactions

	Dedup, DedupBytes, DedupLimit int // messages in the windows of topics that store once, their memory, and how many there may be

	Popped int // messages that groups have popped and not acknowledged, but for those in order
	Queued int // messages that wait behind others in the message groups of FIFO groups

	LiteTopics, LiteSubscriptions int

	Waiting, WaitingLimit                  int64 // pulls and pops that wait for messages
	Replies, ReplyLimit                    int   // replies being delivered to their requesters, and the limit
	PoolRunning, PoolWaiting, PoolCapacity int   // blocking tasks: running, queued, and the limit of the queue
}

// Gauges returns the current gauges.
func (b *Broker) Gauges() Gauges {
	g := Gauges{Waiting: b.polls.Len(), WaitingLimit: int64(b.store.Config().MaxWaiters), PoolCapacity: b.pool.Limit + b.readers.Limit}
	now := b.store.Now()
	b.store.Shard.RLock()
	g.Topics, g.Queues, g.Groups, g.Timers = b.store.Topics.Len(), b.store.Queues.Queues(), b.store.Groups.Len(), b.timers.Len()
	if at := b.delays.Next(); at != 0 && g.Timers > 0 {
		g.TimerNext, g.TimerOverdue = time.UnixMilli(at), time.Duration(max(now-at, 0))*time.Millisecond
	}
	g.Transactions, g.Popped, g.Queued = b.txns.Len(), b.pops.Len(), b.pops.WaitingLen()
	if o, ok := b.txns.Oldest(); ok {
		g.TransactionGroup, g.TransactionAge = o.Group, time.Duration(max(now-o.Stored, 0))*time.Millisecond
	}
	for prepared := range b.prepared.All() {
		g.Branches, g.BranchAge = g.Branches+1, max(g.BranchAge, time.Duration(now-prepared.Time)*time.Millisecond)
	}
	for t := range b.store.Transactions.All() {
		k, age := &g.KafkaTransactions, time.Duration(max(now-t.Began, 0))*time.Millisecond
		k.Open++
		if age >= k.Age {
			k.Age, k.Oldest = age, t.ID
		}
	}
	g.LiteTopics = b.store.Queues.LiteCount()
	g.Dedup, g.DedupBytes, _ = b.windows.Usage()
	g.DedupLimit = b.store.Config().MaxDedup
	b.store.Shard.RUnlock()
	g.Replies, g.ReplyLimit = b.callbacks.Len(), b.store.Config().MaxReplies
	for _, p := range []*pool.Pool{b.pool, b.readers, b.consumers} {
		running, waiting := p.Load()
		g.PoolRunning, g.PoolWaiting = g.PoolRunning+running, g.PoolWaiting+waiting
	}
	subscriptions, waiting := b.lite.Counts()
	g.LiteSubscriptions, g.Waiting = subscriptions, g.Waiting+waiting
	g.Counts = b.Clients.Counts()
	return g
}

// sampleScheduled adds the state of timers, transactions and topic resizes to a sample.
func (b *Broker) sampleScheduled(r *sample.Replica) {
	r.ResizedTopic, r.Resizing = resizing.Oldest(b.Records)
	g := b.Gauges()
	r.Timers, r.TimerOverdue = int64(g.Timers), g.TimerOverdue
	r.Transactions, r.TransactionAge, r.TransactionGroup = int64(g.Transactions), g.TransactionAge, g.TransactionGroup
	r.Branches, r.BranchAge = int64(g.Branches), g.BranchAge
	r.KafkaTransactions = g.KafkaTransactions
}

// Errors of Ready.
var (
	errNotLeading = errors.New("this node does not lead the shard")
	errFailed     = errors.New("the shard has failed or is stopping")
)

// SkippedMessages counts the damaged messages that readers have passed since the start, once for each group.
func (b *Broker) SkippedMessages() int64 { return b.store.Skips.Total.Load() }

// Refusing reports whether the disk is fuller than disk-stop-use allows.
func (b *Broker) Refusing() bool { return b.retention.DiskFull() }

// RetainedBytes returns the bytes of this replica that count towards retained-max-use.
func (b *Broker) RetainedBytes() int64 { return b.retention.RetainedBytes() }

// RetainedUse returns the space that all replicas on the node use for topics that outlive the log.
func (b *Broker) RetainedUse() sample.Retained { return b.retention.RetainedUse() }

// RetainedSpace is what a topic that outlives the log takes on this node's disk; ok is false for other topics.
func (b *Broker) RetainedSpace(topic string) (space sample.RetainedSpace, ok bool) {
	return b.retention.RetainedSpace(topic)
}

// Ready returns nil while sends are accepted or can be forwarded to a leader, and otherwise the reason.
func (b *Broker) Ready() error {
	if err := b.store.Shard.Failure(); err != nil {
		return fmt.Errorf("%w: %w", errFailed, err)
	}
	if err := b.store.Shard.WhyFull(); err != nil {
		return refusal.Of(err)
	}
	if b.Leader().ID == 0 {
		return refusal.ErrNoLeader
	}
	if b.replica == nil && !b.store.Shard.Leads() {
		return errNotLeading
	}
	if why := b.store.Refusing.Load(); why != nil {
		return why
	}
	return b.store.Shard.Hangs()
}
