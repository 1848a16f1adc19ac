package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/replies"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/ratelimiter"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiveread"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
	"github.com/metaqio/metaq/internal/broker/lifecycle/barrier"
	"github.com/metaqio/metaq/internal/broker/lifecycle/retention"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/observe/collector"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/longpoll"
	"github.com/metaqio/metaq/internal/broker/support/pool"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/broker/transfer/salvaging"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/internal/storage/view/branch"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/override"
	"github.com/metaqio/metaq/internal/storage/view/owner"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/internal/storage/view/producer"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/setting"
	"github.com/metaqio/metaq/internal/storage/view/timer"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Caller is who makes a request: every operation takes one.
type Caller = clients.Caller

// Identity is the part of a Caller that nodes forward.
type Identity = admission.Identity

// Role says what a caller may do.
type Role = admission.Role

// The roles, each of which includes those before it.
const (
	Viewer        = admission.Viewer
	Developer     = admission.Developer
	Operator      = admission.Operator
	Administrator = admission.Administrator
)

// Config is what an operator can set, also while the broker runs.
type Config = config.Config

// Defaults is the configuration that RocketMQ's clients expect.
func Defaults() Config { return config.Defaults() }

// Options say how a broker is opened.
type Options struct {
	// Shard says where the data are and how safe they are. Views and callbacks are set here.
	Shard  shard.Options
	Config Config
	// Budget is that of the node's disk reads, which its shards share. Nil: the broker has one of its own.
	Budget *diskbudget.Budget
	// ArchiveCache is that of the node. Nil: the broker has one of its own.
	ArchiveCache *archiveread.Cache
	// Node is the degradation and the held sends of the node. Nil: the broker has its own.
	Node *ratelimiter.Node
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
	// CheckFormat fails while a node of the cluster does not read a format, and changes nothing. It may be nil.
	CheckFormat func(format int) error
	// ClusterFormat is the format that the cluster's data need already. Nil: there is no cluster.
	ClusterFormat func() int
	// MayPass asks other shards whether a group has finished its queues. Nil: there are none.
	MayPass barrier.Check
	Log     *slog.Logger
}

// Broker is one shard with its features.
type Broker struct {
	// Tables and counters, for doors to show.
	Registry *registry.Registry
	Clients  *clients.Table
	Meters   *metrics.Meters
	Stats    *metrics.Stats
	Sampler  *collector.Sampler
	Records  *records.Store
	Audit    *audit.Trail
	Importer *importing.Service
	Salvager *salvaging.Service
	Breakers *breaker.Service
	Spooled  *spooled.Service
	Branches *branches.Service
	Archive  *archiving.Service
	Barriers *barrier.Service

	store        *store.Store
	senders      *clients.Senders
	node         *ratelimiter.Node
	ownNode      bool
	throttle     *ratelimiter.Service
	sending      *sending.Service
	retries      *retries.Service
	letters      *letters.Ledger
	replies      *replies.Service
	pulling      *pulling.Service
	popping      *popping.Service
	lite         *lite.Service
	delays       *timers.Service
	transactions *transactions.Service
	retention    *retention.Service
	admin        admin.Features
	views
	replica *replica // nil: the shard has no others

	polls     *longpoll.Polls
	pool      *pool.Pool // for what may block
	readers   *pool.Pool // for queries, which wait for the budget of reads
	consumers *pool.Pool // for pulls and pops that need the disk: all wait in the budget, which decides their order
	syncing   *pool.Pool // for the steps of XA branches: it is large, so that many share a sync
	callbacks replies.Callbacks
	appending sync.Map      // by producer.Key: see Loop.claim
	calls     sync.Pool     // of *call
	closed    chan struct{} // by Close
	closing   sync.Once
	onTopics  atomic.Pointer[func([]string)]
}

// views are those that belong to features, not to the store.
type views struct {
	timers  *timer.View
	keys    *key.View
	txns    *txn.View
	pops    *pop.View
	windows *dedup.View
	owners  *owner.View

	prepared  *branch.View
	producers *producer.View
	overrides *override.View
	settings  *setting.View
}

// maxSyncing is how many steps of XA branches run at a time.
const maxSyncing = 256

// Open opens a broker on its data. One with other replicas (Options.Shard.Send) writes nothing, and serves when Run has seen it elected.
func Open(o Options) (*Broker, commitlog.Recovery, error) {
	b := &Broker{polls: longpoll.New(), pool: pool.New(o.PoolSize, o.PoolQueue), readers: pool.New(o.PoolSize, o.PoolQueue), closed: make(chan struct{})}
	b.consumers, b.syncing = pool.New(b.readers.Limit, 1), pool.New(maxSyncing, o.PoolQueue)
	if b.node, b.ownNode = o.Node, o.Node == nil; b.ownNode {
		b.node = ratelimiter.NewNode(ratelimiter.Options{Log: o.Log})
	}
	rec, err := b.openStore(&o)
	if errors.Is(err, shard.ErrReopen) {
		rec, err = b.openStore(&o)
	}
	if err != nil {
		return nil, rec, err
	}
	b.assemble(&o)
	if b.store.Replicated() {
		b.replica = newReplica(cmp.Or(o.Shard.ID, 1))
		return b, rec, nil
	}
	if err := b.Registry.EnsureSystem(context.Background()); err != nil {
		return nil, rec, errors.Join(fmt.Errorf("make system topics: %w", err), b.store.Shard.Close())
	}
	return b, rec, nil
}

// openStore makes the views, and opens the shard with them.
func (b *Broker) openStore(o *Options) (rec commitlog.Recovery, err error) {
	so, offsets := o.Shard, offset.New()
	so.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	b.views = views{timers: timer.New(), keys: key.New(so.Log), txns: txn.New(), pops: pop.New(offsets), windows: dedup.New(), owners: owner.New()}
	b.overrides, b.settings, b.prepared, b.producers = override.New(), setting.New(), branch.New(), producer.New()
	so.Views = []shard.View{b.timers, b.txns, b.pops, b.settings, b.owners, b.overrides, b.windows, b.prepared, b.producers}
	catalog, queues := archive.New(), queue.New(cmp.Or(o.IndexMemory, queue.DefaultMemory))
	b.pops.Archived = func(topic []byte) message.Position {
		if t := queues.Topic(topic); t != nil && t.Retained() {
			return queues.Start()
		}
		return catalog.Before(topic)
	}
	so.Keys, so.Folded, so.Paused = b.keys, b.folded, b.node.BackgroundPaused
	b.store, rec, err = store.Open(store.Options{
		Shard: so, Offsets: offsets, Config: o.Config, Budget: o.Budget, Now: o.Now, Raise: o.Raise, CheckFormat: o.CheckFormat, Applied: b.applied,
		Archive: catalog, ArchiveCache: o.ArchiveCache, Queues: queues, YoungBytes: cmp.Or(o.YoungBytes, 4<<30),
	})
	return rec, err
}

// assemble gives each feature what it needs.
func (b *Broker) assemble(o *Options) {
	st, now := b.store, o.Now
	if now == nil {
		now = time.Now
	}
	b.windows.SetAge(st.Ages.InWindow)
	reg, m, find := registry.New(st), metrics.New(st), search.New(st, b.keys)
	b.Registry, b.Meters, b.Stats = reg, m, &m.Stats
	b.Records = records.New(st)
	b.Audit = audit.New(st, b.Records, o.ClusterFormat)
	b.Clients = clients.Open(st, clients.OpenLocks(st, b.owners, b.pool, now))
	b.senders = clients.NewSenders(st, b.Clients)
	b.Breakers = breaker.New(st, b.Records)
	st.Gates.Add(b.Breakers)
	b.Barriers = barrier.New(st, b.Records, b.pops, b.Clients.Locks.Held, o.MayPass)
	st.Gates.Barriers = b.Barriers
	b.throttle = ratelimiter.New(st, b.node)
	st.Gates.Add(b.throttle)
	st.Limiter = func(tx *store.Tx) admission.Limiter { return b.throttle.In(tx) }
	b.sending = sending.New(st, reg, b.Clients.Locks, b.senders, m, b.timers, b.txns, b.windows)
	b.sending.Held = b.Breakers.Holds
	b.Spooled = spooled.New(st, reg, b.Records, b.sending, m)
	b.letters = letters.NewLedger(st, b.Records)
	b.retries = retries.New(st, reg, b.Clients, b.sending, m, b.letters, b.Breakers)
	b.replies = replies.New(st, b.Clients, b.sending, m)
	b.popping = popping.New(st, reg, b.Clients, b.sending, b.retries, b.Breakers, m, b.pops)
	b.lite = lite.New(lite.Sources{
		Store: st, Registry: reg, Clients: b.Clients, Meters: m, Sending: b.sending, Retries: b.retries, Popping: b.popping, Pops: b.pops, Closed: b.closed,
	})
	b.delays = timers.New(st, reg, b.sending, find, m, b.timers)
	b.transactions = transactions.New(st, b.Clients, b.senders, b.sending, m, b.txns)
	b.Branches = branches.New(branches.Sources{
		Store: st, Sending: b.sending, Popping: b.popping, Node: b.node, Audit: b.Audit, Meters: m, View: b.prepared,
	})
	b.Importer = importing.New(importing.Sources{Store: st, Records: b.Records, Sending: b.sending, Search: find, Timers: b.delays, Transactions: b.transactions})
	b.Salvager = salvaging.New(salvaging.Sources{Store: st, Records: b.Records, Registry: reg, Sending: b.sending, Branches: b.Branches, Spooled: b.Spooled})
	b.retention = retention.New(st, reg, b.Clients, m)
	b.retention.Size = func(topic string) int64 { return b.Sampler.Usage(topic)[0].Bytes }
	b.retention.Leased = b.pops.HasAny
	b.Archive = archiving.New(st, b.Records, reg, b.retention, disk.FileID(cmp.Or(o.Shard.FS, disk.Default), o.Shard.Dir))
	b.pulling = pulling.Open(st, reg, b.Clients, m, b.pops, o.Shard) // last, since it may write
	b.Sampler = collector.New(collector.Sources{
		Store: st, Clients: b.Clients, Senders: b.senders, Meters: m, Pulling: b.pulling, Pops: b.pops, Lite: b.lite,
		Letters: b.letters, Scheduled: b.scheduled, Archive: b.Archive.Health, Retained: b.retention.RetainedUse, Breakers: b.Breakers, Throttle: b.throttle, Node: b.node,
	})
	b.admin = admin.Features{
		Store: st, Registry: reg, Clients: b.Clients, Meters: m, Search: find, Pulling: b.pulling, Popping: b.popping, Lite: b.lite,
		Timers: b.delays, Transactions: b.transactions, Retention: b.retention, Retries: b.retries, Letters: b.letters, Windows: b.windows, Audit: b.Audit,
		Branches: b.Branches, Records: b.Records, Archive: b.Archive,
	}
}

// folded runs after entries were folded, on the goroutine that holds the tail.
func (b *Broker) folded() {
	if b.store != nil { // else the log is still being recovered
		b.popping.Folded()
		b.delays.Folded()
	}
}

// applied tells those of changed topics and groups who keep something about them outside the log.
func (b *Broker) applied(commands []entry.Command) {
	b.Clients.Locks.Gone(commands)
	var topics []string
	for _, c := range commands {
		switch c := c.(type) {
		case *entry.PutTopic:
			topics = append(topics, c.Topic.Name)
		case *entry.DeleteTopic:
			topics = append(topics, c.Name)
		case *entry.DeleteGroup:
			b.Breakers.Forget(c.Name)
			b.Clients.ForgetKafkaCommits(c.Name)
		}
	}
	if f := b.onTopics.Load(); f != nil && topics != nil {
		(*f)(topics)
	}
}

// OnTopics sets what is called with the names of topics that were made, changed or deleted: in the order of the log, before who asked for it
// gets an answer, and also when that one has stopped waiting. f may read the broker's tables; it must not change them, nor wait for anything.
func (b *Broker) OnTopics(f func(names []string)) { b.onTopics.Store(&f) }

// Configure puts a configuration into force.
func (b *Broker) Configure(c Config) { b.store.Configure(c) }

// Config is the configuration in force. It must not be changed.
func (b *Broker) Config() *Config { return b.store.Config() }

// Budget is that of the node's disk reads.
func (b *Broker) Budget() *diskbudget.Budget { return b.store.Budget }

// Shard is the broker's shard, for its statistics and tools.
func (b *Broker) Shard() *shard.Shard { return b.store.Shard }

// Topic finds a topic's configuration.
func (b *Broker) Topic(name string) (entry.Topic, bool) { return b.store.Topic(name) }

// Group finds a group's configuration.
func (b *Broker) Group(name string) (entry.Group, bool) { return b.store.Group(name) }

// Admin gives the administration to a caller.
func (b *Broker) Admin(c *Caller) *admin.Admin { return b.admin.For(c) }

// ClockSet has everything done that is due, and waits for it. It is for those who set the clock; without it, that takes a second at most.
func (b *Broker) ClockSet(ctx context.Context) error {
	b.store.Clock.Set()
	for _, due := range []clock.Trigger{b.transactions.Due, b.delays.Due, b.popping.Due} {
		if err := due.Pull(ctx); err != nil {
			return err
		}
	}
	b.store.Gates.Wake()
	b.lite.Rescan()
	return b.lite.Expire(ctx)
}

// Run does what happens by itself until ctx ends.
func (b *Broker) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	duties := b.leaderDuties()
	if b.replica != nil {
		duties = []func(context.Context) error{b.follow, b.Records.Follow}
		defer b.abandonAfter(ctx)()
	}
	for _, run := range append(duties, b.store.Shard.Run, b.store.Shard.Check, b.polls.Run, b.popping.Run, b.delays.Run, b.transactions.Run, b.retention.Run, b.tidy) {
		g.Go(func() error { return run(ctx) })
	}
	return g.Wait()
}

// leaderDuties begin and end with a leadership. Timers, pops and transactions look at the term themselves.
func (b *Broker) leaderDuties() []func(context.Context) error {
	return []func(context.Context) error{b.Clients.Run, b.pulling.Run, b.retention.Lead, b.Archive.Lead, b.lite.Run, b.letters.Run, b.Breakers.Run, b.Barriers.Run}
}

// tidy reads the meters, and drops silent clients and what else is over, until ctx ends.
func (b *Broker) tidy(ctx context.Context) error {
	tick := time.NewTimer(period.Round(metrics.SamplePeriod))
	defer tick.Stop()
	for {
		b.Meters.Tick()
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			tick.Reset(period.Round(metrics.SamplePeriod))
		}
		b.Clients.ExpireClients(time.Now().Add(-b.Config().ClientExpiry))
		b.Clients.Locks.Tidy()
		b.popping.Tidy()
		b.throttle.Tidy()
		b.Breakers.Tidy()
		b.lite.Tidy(time.Now().Add(-b.Config().ClientExpiry))
		b.lite.Rescan()
	}
}

// Close ends the broker in order, and with it the blocking calls that still wait; Run must have ended.
func (b *Broker) Close() error {
	b.closing.Do(func() { close(b.closed) })
	if b.ownNode {
		b.node.Close()
	}
	b.store.Archived.Close()
	b.pool.Close()
	b.readers.Close()
	b.consumers.Close()
	b.syncing.Close()
	b.callbacks.Close()
	whole := b.store.Shard.Failure() == nil
	err := b.store.Shard.Close()
	if whole && err == nil {
		b.pulling.Settle()
	}
	return errors.Join(err, b.keys.Close())
}

// ServerCaller returns a caller with which the server acts by itself.
func ServerCaller() *Caller { return &Caller{Identity: admission.ServerIdentity()} }
