package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/commitlog"
	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/stats"
	"github.com/metaqio/metaq/internal/view/dedup"
	"github.com/metaqio/metaq/internal/view/group"
	"github.com/metaqio/metaq/internal/view/key"
	"github.com/metaqio/metaq/internal/view/offset"
	"github.com/metaqio/metaq/internal/view/owner"
	"github.com/metaqio/metaq/internal/view/pop"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/internal/view/timer"
	"github.com/metaqio/metaq/internal/view/topic"
	"github.com/metaqio/metaq/internal/view/txn"
	"github.com/metaqio/metaq/message"
)

// Options say how a broker is opened.
type Options struct {
	// Shard says where the data are and how safe they are. Views and callbacks are set here.
	Shard  shard.Options
	Config Config
	// IndexMemory is how many bytes of queue index stay in memory; 64 MiB when zero.
	IndexMemory int
	// YoungBytes is how far back in the log a message counts as young: a new group starts at the beginning of a young queue.
	// 4 GiB when zero; no message is young when it is negative.
	YoungBytes int64
	// PoolSize is the number of goroutines for work that may block; PoolQueue how much may wait for them.
	PoolSize, PoolQueue int
	// Now is the clock of all that the broker does later; time.Now when nil. What concerns connections has the real time. Who sets it calls ClockSet.
	Now func() time.Time
	// Raise notes in the data folder that programs which do not know a format cannot open it any more. It is called, and may block, before the first
	// entry is written that needs the format. Nil: the folder has no such note.
	Raise func(format int) error
	Log   *slog.Logger
}

// Stats are what the broker counts, besides its shard.
type Stats struct {
	Sends, SendBytes       stats.Counter // messages accepted
	Pulled, PulledBytes    stats.Counter // messages handed out
	Pulls, EmptyPulls      stats.Counter
	ColdPulls              stats.Counter
	PullTime               stats.Histogram        // from reading a pull to its answer, without waiting for messages
	Refused                stats.Counter          // sends
	RefusedFor             [Reasons]stats.Counter // requests of all kinds
	Delivered              stats.Counter          // delayed messages
	Recalled               stats.Counter          // of them, before their time
	Undelivered            stats.Counter          // of them, whose topics were gone
	TimersUnread           stats.Counter          // times that a record of one could not be read
	Late                   stats.Histogram
	SendBacks, DeadLetters stats.Counter
	Checks                 stats.Counter                   // of transactions, sent to producers
	Ended                  [entry.Resume + 1]stats.Counter // transactions by decision
	Replies                stats.Counter                   // given to who asked
	Overtaken              stats.Counter                   // messages that retention gave up before a group had consumed them, for each group
	IgnoredCommits         stats.Counter                   // of offsets, that did not count
	Pops                   stats.Counter                   // requests
	Popped, PopAcks        stats.Counter                   // messages given for a while, and acknowledged
	PopRetries, PopDead    stats.Counter                   // messages whose time was over: to be tried again, dead letters
}

// Broker is one shard with its use cases.
type Broker struct {
	opts  Options
	log   *slog.Logger
	shard *shard.Shard

	topics  *topic.View
	groups  *group.View
	queues  *queue.View
	offsets *offset.View
	timers  *timer.View
	keys    *key.View
	txns    *txn.View
	pops    *pop.View
	windows *dedup.View
	owners  *owner.View

	conf          atomic.Pointer[Config]
	ownProperties atomic.Pointer[[]byte] // what the broker adds to each message
	young         int64
	refusing      atomic.Pointer[Error] // why sends are refused at the moment
	started       time.Time
	clock         func() int64
	steady        *clock // what is behind clock
	ages          *ages

	clients  *clients
	filters  filter.Parser
	locks    *locks
	storing  chan struct{} // taken by who stores the holders of locks
	raised   raised
	resumed  map[string]bool // groups that had offsets at the start; does not change
	before   *before         // nil: nobody knows more than the log has
	unheard  atomic.Bool     // commits that were announced may have failed
	poppers  poppers
	readings readings
	pool     *pool
	readers  *pool // for what waits for the budget of reads
	replies  replies
	cold     coldBudget
	waiting  atomic.Int64  // parked pulls
	parked   chan struct{} // tells runDeadlines of the first one
	history  history
	meters   meters
	deciding deciding
	notes    notes
	senders  *senders
	halves   unread       // belongs to runTransactions
	returns  unread       // popped messages; belongs to runPops
	givenUp  atomic.Int64 // retention wants to drop the log up to here

	mu     sync.Mutex         // guards the following
	passes map[*Pass]struct{} // that have waiting pulls

	// changing is held by who changes topics or groups, because that means looking first.
	changing sync.Mutex
	// trimming is held by who finds the smallest offsets again: what was found later counts.
	trimming sync.Mutex

	timerWake chan struct{}
	popWake   chan struct{}
	popUntil  atomic.Int64 // ms, when runPops looks again
	// Who does things when they are due gets a channel here, and closes it when nothing is due any more.
	timersDue, transactionsDue, popsDue chan chan struct{}

	recalls   chan *recall
	nextTimer atomic.Int64                   // when the next delayed message is to be delivered, in ms; 0: none is, or another node does that
	onTopics  atomic.Pointer[func([]string)] // called when topics changed
	Stats     Stats
}

// Open opens a broker on its data.
func Open(o Options) (*Broker, commitlog.Recovery, error) {
	b, rec, err := assemble(o)
	if errors.Is(err, shard.ErrReopen) {
		return assemble(o)
	}
	return b, rec, err
}

// assemble makes the views, and opens the shard with them.
func assemble(o Options) (*Broker, commitlog.Recovery, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.IndexMemory == 0 {
		o.IndexMemory = queue.DefaultMemory
	}
	if o.YoungBytes == 0 {
		o.YoungBytes = 4 << 30
	}
	steady := newClock(o.Now, o.Shard.Now)
	o.Shard.Now = steady.now
	if o.Now == nil {
		o.Now = time.Now
	}
	b := &Broker{
		opts: o, steady: steady, log: o.Log, young: o.YoungBytes, started: time.Now(), clock: o.Shard.Now,
		topics: topic.New(), groups: group.New(), queues: queue.New(o.IndexMemory), offsets: offset.New(), timers: timer.New(), keys: key.New(o.Log), txns: txn.New(), windows: dedup.New(), owners: owner.New(),
		clients: newClients(), storing: make(chan struct{}, 1), timerWake: make(chan struct{}, 1), popWake: make(chan struct{}, 1), parked: make(chan struct{}, 1), recalls: make(chan *recall), passes: map[*Pass]struct{}{}, halves: unread{}, returns: unread{},
		timersDue: make(chan chan struct{}), transactionsDue: make(chan chan struct{}), popsDue: make(chan chan struct{}),
	}
	b.pops = pop.New(b.offsets)
	b.senders = newSenders(b.now())
	b.locks = newLocks(func() time.Duration { return b.conf.Load().LockLease }, o.Now)
	b.pool, b.readers = newPool(o.PoolSize, o.PoolQueue), newPool(o.PoolSize, o.PoolQueue)
	b.Configure(o.Config)
	so := o.Shard
	so.Queues = b.queues
	so.Views = []shard.View{b.topics, b.groups, b.offsets, b.timers, b.txns, b.pops, b.owners, b.queues.Records()}
	so.Keys, so.Windows = b.keys, b.windows
	so.Folded = b.folded
	so.Log = o.Log
	s, rec, err := shard.Open(so)
	if err != nil {
		return nil, rec, err
	}
	b.shard = s
	b.ages = newAges(steady, rec.Tail, s.Log().Tail)
	b.windows.SetAge(b.ages.inWindow)
	b.owners.Each(b.locks.restore)
	b.resumeGroups()
	b.lookBefore()
	b.followEnds(context.Background())
	if err := b.ensureSystem(context.Background()); err != nil {
		return nil, rec, errors.Join(fmt.Errorf("make system topics: %w", err), s.Close())
	}
	return b, rec, nil
}

// Configure puts a configuration into force.
func (b *Broker) Configure(c Config) {
	b.conf.Store(&c)
	var own []byte
	own = message.AppendProperty(own, message.PropertyRegion, c.Region)
	own = message.AppendProperty(own, message.PropertyTraceOn, fmt.Sprint(c.TraceOn))
	own = message.AppendProperty(own, message.PropertyCluster, c.Cluster)
	b.ownProperties.Store(&own)
	b.cold.set(c.ColdReads, c.ColdBytesPerSec)
}

// Config is the configuration in force. It must not be changed.
func (b *Broker) Config() *Config { return b.conf.Load() }

// Shard is the broker's shard, for its statistics and tools.
func (b *Broker) Shard() *shard.Shard { return b.shard }

// OnTopics sets what is called with the names of topics that were made, changed or deleted: in the order of the log, before who asked for it
// gets an answer, and also when that one has stopped waiting. f may read the broker's tables; it must not change them, nor wait for anything.
func (b *Broker) OnTopics(f func(names []string)) { b.onTopics.Store(&f) }

// now is the clock of the shard, in ms.
func (b *Broker) now() int64 { return b.clock() }

// ClockSet has everything done that is due, and waits for it. It is for those who set the clock; without it, that takes a second at most.
func (b *Broker) ClockSet(ctx context.Context) error {
	b.steady.set()
	for _, duty := range []chan chan struct{}{b.transactionsDue, b.timersDue, b.popsDue} {
		done := make(chan struct{})
		select {
		case duty <- done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		select {
		case <-done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// tell closes a channel that somebody waits for, if there is one.
func tell(done chan struct{}) {
	if done != nil {
		close(done)
	}
}

// folded runs after entries were folded, on the goroutine that holds the tail.
func (b *Broker) folded() {
	b.queues.Arrived(func(q *queue.Queue) { q.Waiters.NotifyAll() })
	b.popsFolded()
	if b.timers.Woken() {
		select {
		case b.timerWake <- struct{}{}:
		default:
		}
	}
}

// do makes commands true and waits for it. Who shows topics to clients is told of those that changed.
func (b *Broker) do(ctx context.Context, commands ...entry.Command) error {
	var batch shard.Batch
	var topics []string
	for _, c := range commands {
		if err := b.allow(c); err != nil {
			return err
		}
		batch.Command(c)
		switch c := c.(type) {
		case *entry.PutTopic:
			topics = append(topics, c.Topic.Name)
		case *entry.DeleteTopic:
			topics = append(topics, c.Name)
		}
	}
	f := b.onTopics.Load()
	batch.Done = func(done *shard.Batch) {
		if done.Err != nil {
			return
		}
		b.locks.gone(commands)
		if f != nil && topics != nil {
			(*f)(topics)
		}
	}
	return b.shard.Do(ctx, &batch)
}

// Run does what happens by itself until ctx ends.
func (b *Broker) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return b.shard.Run(ctx) })
	g.Go(func() error { return b.shard.Check(ctx) })
	g.Go(func() error { return b.runDeadlines(ctx) })
	g.Go(func() error { return b.runTimers(ctx) })
	g.Go(func() error { return b.runTransactions(ctx) })
	g.Go(func() error { return b.runPops(ctx) })
	g.Go(func() error { return b.runRetention(ctx) })
	g.Go(func() error { return b.runTopicRetention(ctx) })
	g.Go(func() error { return b.runCompaction(ctx) })
	g.Go(func() error { return b.runDiskWatch(ctx) })
	g.Go(func() error { return b.runExpiry(ctx) })
	g.Go(func() error { return b.runNotes(ctx) })
	g.Go(func() error { return b.runBefore(ctx) })
	g.Go(func() error { return b.runSubgroups(ctx) })
	return g.Wait()
}

// runDeadlines wakes the passes whose waiting pulls are due.
func (b *Broker) runDeadlines(ctx context.Context) error {
	const period = 100 * time.Millisecond
	tick := time.NewTicker(period)
	defer tick.Stop()
	for {
		if b.waiting.Load() == 0 { // an idle process is not to be woken ten times a second
			tick.Stop()
			select {
			case <-ctx.Done():
				return nil
			case <-b.parked:
			}
			tick.Reset(period)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		now := int64(time.Since(epoch))
		b.mu.Lock()
		for p := range b.passes {
			if p.waits.next.Load() <= now {
				p.waits.wake()
			}
		}
		b.mu.Unlock()
	}
}

// runExpiry drops clients that have been silent for too long, and locks that are over.
func (b *Broker) runExpiry(ctx context.Context) error {
	tick := time.NewTicker(samplePeriod)
	defer tick.Stop()
	b.sample()
	b.tickMeters()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			b.sample()
			b.tickMeters()
			b.ExpireClients(time.Now().Add(-b.conf.Load().ClientExpiry))
			if b.locks.expire() {
				b.storeOwnersSoon()
			}
			b.poppers.tidy()
		}
	}
}

// Close ends the broker in order; Run must have ended.
func (b *Broker) Close() error {
	b.pool.close()
	b.readers.close()
	b.replies.close()
	whole := b.shard.Failure() == nil
	err := b.shard.Close()
	if whole && err == nil {
		b.settleBefore()
	}
	return errors.Join(err, b.keys.Close())
}
