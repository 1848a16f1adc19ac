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
	"github.com/metaqio/metaq/internal/base/keylock"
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
	"github.com/metaqio/metaq/internal/broker/lifecycle/absentees"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiveread"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
	"github.com/metaqio/metaq/internal/broker/lifecycle/barrier"
	"github.com/metaqio/metaq/internal/broker/lifecycle/holding"
	"github.com/metaqio/metaq/internal/broker/lifecycle/retention"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/observe/collector"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/missed"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/longpoll"
	"github.com/metaqio/metaq/internal/broker/support/pool"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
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

// Caller is the client that makes a request. Every operation takes one.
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

// Config is the broker's settings, which an operator can change while the broker runs.
type Config = config.Config

// Defaults returns the configuration that RocketMQ's clients expect.
func Defaults() Config { return config.Defaults() }

// Options say how a broker is opened.
type Options struct {
	// Shard configures the location and the durability of the data. Open sets its views and callbacks.
	Shard  shard.Options
	Config Config
	// Budget limits the disk reads of all shards of the node. If it is nil, the broker makes its own.
	Budget *diskbudget.Budget
	// ArchiveCache is the node's cache of archive reads. If it is nil, the broker makes its own.
	ArchiveCache *archiveread.Cache
	// Node tracks the node's degradation level and the memory of its delayed sends. If it is nil, the broker makes its own.
	Node *ratelimiter.Node
	// IndexMemory is how many bytes of queue index stay in memory; 64 MiB when zero.
	IndexMemory int
	// YoungBytes is how far back in the log a message counts as young: a new group starts at the beginning of a young queue.
	// 4 GiB when zero; no message is young when it is negative.
	YoungBytes int64
	// PoolSize is the number of goroutines for work that may block; PoolQueue how much may wait for them.
	PoolSize, PoolQueue int
	// Now is the clock for all scheduled work; the default is time.Now. Connections always use the real time. Call ClockSet after changing
	// its time.
	Now func() time.Time
	// Raise records a new data format in the data folder, so that older releases refuse to open the folder. It is called before the first
	// entry that needs the format is written, and may block. It is nil if the folder records no format.
	Raise func(format int) error
	// FolderFormat is the format that the folder has already. It may be nil.
	FolderFormat func() int
	// CheckFormat fails while a node of the cluster does not read a format, and changes nothing. It may be nil.
	CheckFormat func(format int) error
	// ClusterFormat is the format that the cluster's data need already. Nil: there is no cluster.
	ClusterFormat func() int
	// MayPass asks the other shards whether a group has finished its queues there. It is nil if there are no other shards.
	MayPass barrier.Check
	// Routes finds the declared queue and the bindings of a topic, for which retention waits. It may be nil, and is called without a state lock.
	Routes func(b *Broker, topic string) Routes
	// Catalog returns this node's replica of the control shard; nil: it is this one.
	Catalog func() *Broker
	Log     *slog.Logger
}

// Broker is one shard with its features.
type Broker struct {
	// Tables, counters and services that protocol handlers use directly.
	Registry *registry.Registry
	Clients  *clients.Table
	Meters   *metrics.Meters
	Stats    *metrics.Stats
	Sampler  *collector.Sampler
	Records  *records.Store
	Missed   *missed.Ledger
	Holding  *holding.Service
	Audit    *audit.Trail
	Importer *importing.Service
	Salvager *salvaging.Service
	Breakers *breaker.Service
	Spooled  *spooled.Service
	Routed   *routed.Service
	Branches *branches.Service
	Archive  *archiving.Service
	Barriers *barrier.Service

	control      func() *Broker // see Options.Catalog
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
	replica *replica // nil if the shard is not replicated

	polls     *longpoll.Polls
	pool      *pool.Pool // for tasks that may block
	readers   *pool.Pool // for queries, which wait for the budget of reads
	consumers *pool.Pool // for pulls and pops that need the disk: all wait in the budget, which decides their order
	syncing   *pool.Pool // for the steps of XA branches: it is large, so that many share a sync
	callbacks replies.Callbacks
	appending sync.Map           // by producer.Key: see Loop.reserveSequence
	ending    keylock.Set[int64] // by producer: see EndProducerTransaction
	calls     sync.Pool          // of *call
	closed    chan struct{}      // by Close
	closing   sync.Once
	onTopics  atomic.Pointer[func([]string)]
}

// views contains the views that belong to features, not to the store.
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

// Open opens a broker on its data. A replicated broker (Options.Shard.Send is set) writes nothing here, and serves only after Run has seen
// it elected.
func Open(o Options) (*Broker, commitlog.Recovery, error) {
	b := &Broker{polls: longpoll.New(), pool: pool.New(o.PoolSize, o.PoolQueue), readers: pool.New(o.PoolSize, o.PoolQueue), closed: make(chan struct{})}
	if b.control = o.Catalog; b.control == nil {
		b.control = func() *Broker { return b }
	}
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

// assemble creates the services of the features and connects them.
func (b *Broker) assemble(o *Options) {
	st, now := b.store, o.Now
	if now == nil {
		now = time.Now
	}
	b.windows.SetAge(st.Ages.InWindow)
	reg, m, find := registry.New(st), metrics.New(st), search.New(st, b.keys)
	b.Registry, b.Meters, b.Stats = reg, m, &m.Stats
	b.Records = records.New(st)
	b.Missed = missed.New(st, b.Records)
	b.Audit = audit.New(st, b.Records, o.ClusterFormat)
	b.Clients = clients.Open(st, clients.OpenLocks(st, b.owners, b.pool, now))
	b.Clients.Staying = absentees.New(st, b.Records, b.Clients, b.Missed).Tend
	b.senders = clients.NewSenders(st, b.Clients)
	b.Breakers = breaker.New(st, b.Records)
	st.Gates.Add(b.Breakers)
	b.Barriers = barrier.New(st, b.Records, b.pops, b.Clients.Locks.Held, o.MayPass)
	st.Gates.Barriers = b.Barriers
	b.throttle = ratelimiter.New(st, b.node)
	st.Gates.Add(b.throttle)
	st.Limiter = func(tx *store.Tx) admission.Limiter { return b.throttle.NewPass(tx) }
	b.sending = sending.New(st, reg, b.Clients.Locks, b.senders, m, b.timers, b.txns, b.windows)
	b.sending.Blocked = b.Breakers.Blocks
	b.Spooled = spooled.New(st, reg, b.Records, b.sending, m)
	b.Routed = routed.New(st, reg, b.Records, b.sending, m)
	b.letters = letters.NewLedger(st, b.Records)
	b.retries = retries.New(st, reg, b.Clients, b.sending, m, b.letters, b.Breakers)
	b.replies = replies.New(st, b.Clients, b.sending, m)
	b.popping = popping.New(st, reg, b.Clients, b.sending, b.retries, b.Breakers, m, b.pops)
	b.lite = lite.New(lite.Sources{
		Store: st, Registry: reg, Clients: b.Clients, Meters: m, Sending: b.sending, Retries: b.retries, Popping: b.popping, Pops: b.pops, Closed: b.closed,
	})
	b.delays = timers.New(st, reg, b.sending, find, m, b.timers)
	b.transactions = transactions.New(st, b.Clients, b.senders, b.sending, m, b.txns)
	find.Waits, st.OutlivesItsMessage = b.waits, find.OutlivesItsMessage
	b.Branches = branches.New(branches.Sources{
		Store: st, Sending: b.sending, Popping: b.popping, Node: b.node, Audit: b.Audit, Meters: m, View: b.prepared,
		Keys: func(topic string) branches.Keys { return b.control().keysOf(topic) },
	})
	b.Importer = importing.New(importing.Sources{Store: st, Records: b.Records, Sending: b.sending, Search: find, Timers: b.delays, Transactions: b.transactions})
	b.Salvager = salvaging.New(salvaging.Sources{Store: st, Records: b.Records, Registry: reg, Sending: b.sending, Branches: b.Branches, Spooled: b.Spooled})
	b.assembleRetention(o)
	b.Archive = archiving.New(st, b.Records, reg, b.retention, disk.FileID(cmp.Or(o.Shard.FS, disk.Default), o.Shard.Dir))
	b.pulling = pulling.Open(st, reg, b.Clients, m, b.pops, o.Shard) // last, since it may write
	b.Sampler = collector.New(collector.Sources{
		Store: st, Clients: b.Clients, Senders: b.senders, Meters: m, Pulling: b.pulling, Pops: b.pops, Lite: b.lite,
		Missed: b.Missed, Letters: b.letters, Scheduled: b.sampleScheduled, Archive: b.Archive.Health, Retained: b.retention.RetainedUse, Holding: b.sampleHolding,
		Breakers: b.Breakers, Throttle: b.throttle, Node: b.node,
	})
	b.admin = admin.Features{
		Store: st, Registry: reg, Clients: b.Clients, Meters: m, Search: find, Pulling: b.pulling, Popping: b.popping, Lite: b.lite,
		Timers: b.delays, Transactions: b.transactions, Retention: b.retention, Retries: b.retries, Letters: b.letters, Windows: b.windows, Audit: b.Audit,
		Branches: b.Branches, Records: b.Records, Archive: b.Archive, Missed: b.Missed,
	}
}

// waits implements [search.Service.Waits].
func (b *Broker) waits(r *message.Record) (bool, error) {
	if string(r.Topic) != message.TopicHalf {
		pending, err := b.delays.Timer(r.Position)
		return len(pending.Timers) > 0, err
	}
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	_, open := b.txns.Get(r.Position)
	return open, nil
}

// folded runs after log entries were applied to the views, on the goroutine that is appending to the log.
func (b *Broker) folded() {
	if b.store != nil { // else the log is still being recovered
		b.popping.Folded()
		b.delays.Folded()
	}
}

// applied reports changed topics and groups to the components that keep state about them outside the log.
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

// OnTopics registers f to be called with the names of created, changed or deleted topics. The calls come in log order, before the request
// is answered, and also if the requester has stopped waiting. f may read the broker's tables, but must not change them or block.
func (b *Broker) OnTopics(f func(names []string)) { b.onTopics.Store(&f) }

// Configure puts a configuration into force.
func (b *Broker) Configure(c Config) { b.store.Configure(c) }

// Config returns the configuration in force, which must not be modified.
func (b *Broker) Config() *Config { return b.store.Config() }

// Budget returns the node's budget of disk reads.
func (b *Broker) Budget() *diskbudget.Budget { return b.store.Budget }

// Shard returns the broker's shard, for statistics and tools.
func (b *Broker) Shard() *shard.Shard { return b.store.Shard }

// Topic finds a topic's configuration.
func (b *Broker) Topic(name string) (entry.Topic, bool) { return b.store.Topic(name) }

// Group finds a group's configuration.
func (b *Broker) Group(name string) (entry.Group, bool) { return b.store.Group(name) }

// Admin returns the administrative API, acting for a caller.
func (b *Broker) Admin(c *Caller) *admin.Admin { return b.admin.For(c) }

// SetGuard has all changes of topics pass a guard, and keep the order where that is needed. Call it before the first request.
func (b *Broker) SetGuard(g admin.Guard, order admin.OrderCheck) {
	b.admin.Guard, b.admin.OrderCheck = g, order
}

// ClockSet runs all scheduled work that is due, and waits for it. Call it after changing the clock; otherwise the work begins within a
// second.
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

// Run does the broker's background work until ctx ends.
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

// leaderDuties returns the background tasks that run while this node leads. Timers, pops and transactions check the term themselves.
func (b *Broker) leaderDuties() []func(context.Context) error {
	return []func(context.Context) error{b.Clients.Run, b.store.StartLateGroups, b.pulling.Run, b.retention.Lead, b.Archive.Lead, b.lite.Run, b.letters.Run, b.Breakers.Run, b.Barriers.Run, b.Missed.CountDamaged}
}

// tidy periodically samples the meters, and drops silent clients and other expired state, until ctx ends.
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

// Close shuts the broker down cleanly, and ends the blocking calls that still wait. Run must have returned.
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
		b.pulling.RecordCleanStop()
	}
	return errors.Join(err, b.keys.Close())
}

// ServerCaller returns a caller with which the server acts by itself.
func ServerCaller() *Caller { return &Caller{Identity: admission.ServerIdentity()} }
