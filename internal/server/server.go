package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/internal/base/usage"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/ratelimiter"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiveread"
	"github.com/metaqio/metaq/internal/broker/lifecycle/barrier"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/classic"
	"github.com/metaqio/metaq/internal/protocols/grpcapi"
	"github.com/metaqio/metaq/internal/protocols/httpapi"
	"github.com/metaqio/metaq/internal/protocols/httpserver"
	"github.com/metaqio/metaq/internal/protocols/kafka"
	"github.com/metaqio/metaq/internal/protocols/nameserver"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/spool"
	"github.com/metaqio/metaq/internal/transport/certificate"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/proxies"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/backup"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/removal"
	"github.com/metaqio/metaq/internal/usecases/signon"
	"github.com/metaqio/metaq/internal/usecases/spooling"
)

// Options configure a [Server].
type Options struct {
	Settings daemon.Settings // as daemon.Load gives them
	// Reload tells of settings that change while the server runs; nil when the configuration is never read again.
	Reload *daemon.Reload
	// Version of the program, for the log and the metrics.
	Version string
	// Disk is where everything is kept: default the machine's. With another one the data folder is only a name on it: the machine's is neither
	// made nor locked.
	Disk vfs.FS
	// Listener replaces all ports of the settings; Close closes it. Its address must be a TCP address.
	Listener net.Listener
	NoLoop   bool // as in remoting.Options
	// Listen opens the ports: default net.Listen. A node of a cluster needs listeners that have SetDeadline.
	Listen func(network, address string) (net.Listener, error)
	Dial   wire.DialFunc // reaches other nodes and name servers: default a net.Dialer's
	// OpenArchive replaces the folders and S3 buckets that the setting archive names.
	OpenArchive func(address string) config.Bucket
	// Usage measures the process for the console. It is nil where the process is more than this server.
	Usage *usage.Meter
	// Boot is the value of shard.Options.Boot, for a Disk that is not the machine's.
	Boot string
	// Now is the clock of all that the broker does later, as in broker.Options.
	Now func() time.Time
	Log *slog.Logger // default: nothing is logged
}

// Server is one node, with all its components.
type Server struct {
	opts                 Options
	listeners            daemon.ListenerSet
	log                  *slog.Logger
	started              time.Time
	failed               chan error // the shard can't go on
	founded              bool       // this process has begun the server or its cluster
	packing, compression formatFeature
	archive              archive
	raise                func(format int) error // of the data folder; nil where that is only a name
	changed              chan struct{}          // settings have changed
	storing              chan struct{}          // semaphore for storing the overrides
	data                 *daemon.DataDir        // nil where the folder is only a name

	repaired   repairLog
	startup    startup
	cluster    *cluster.Node     // nil without the setting join
	nodeRecord noderecord.Record // the node's cluster record at startup
	newcomer   bool              // the node has founded or joined its cluster in this run
	replica    replica
	imports    importState
	host       *shards.Host // nil without a cluster

	registrationTLS *tls.Config // nil: other name servers are reached in plain text

	certificate    *certificate.Source // nil: clients cannot use TLS
	addresses      *addresses
	memory         *memory.Budget     // of requests
	budget         *diskbudget.Budget // of disk reads, for all shards
	cache          commitlog.Cache
	throttle       *ratelimiter.Node
	pacer          *pagecache.Pacer
	broker         *broker.Broker
	classicHandler *classic.Server
	remote         *remoting.Server
	names          *nameserver.Server
	registrar      *nameserver.Registrar // nil without other name servers
	handovers      sync.WaitGroup        // registrations that wait for those of the next leaders
	http           *httpserver.Server
	frontends      frontends
	grpc           *grpcapi.Server
	kafka          *kafka.Server
	router         *leader.Router
	manage         *manage.Service
	removal        *removal.Service
	access         *access.Service
	signOn         *signon.Provider // nil without oidc-issuer
	approval       *approval.Service
	backups        *backup.Service
	api            *httpapi.API
	spoolFiles     *spool.Spool
	spool          *spooling.Service
	useCases
	monitor

	requests    context.Context // see limitStop
	endRequests context.CancelFunc

	closers []func() error // of what is open, in the order in which it was opened
}

// Run opens a node, serves until ctx ends, and closes everything again in reverse.
func Run(ctx context.Context, o Options) error {
	n, err := OpenContext(ctx, o)
	if ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) {
		return nil // stopped while it waited for its cluster
	}
	if err != nil {
		return err
	}
	if again, err := n.CloseAfter(n.Run(ctx)); !again {
		return err
	}
	return Run(ctx, o)
}

// Open opens the ports, locks the data folder and recovers the data. Clients may connect from then on; they are served by Run.
func Open(o Options) (*Server, error) {
	if len(o.Settings.Join) > 0 {
		if o.Listener != nil {
			o.Listener.Close()
		}
		return nil, errEmbedded
	}
	return OpenContext(context.Background(), o)
}

// OpenContext is Open for a server that may be a node of a cluster, and then waits until that has formed or ctx ends.
func OpenContext(ctx context.Context, o Options) (_ *Server, err error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Listen == nil {
		o.Listen = net.Listen
	}
	if o.Reload == nil {
		o.Reload = daemon.NewReload(o.Settings, nil, nil, o.Log)
	}
	n := &Server{opts: o, log: o.Log, started: time.Now(), failed: make(chan error, 1), changed: make(chan struct{}, 1), storing: make(chan struct{}, 1)}
	n.requests, n.endRequests = context.WithCancel(context.Background())
	n.memory = memory.New(o.Settings.RequestMemory())
	n.budget, n.pacer = diskbudget.New(diskbudget.Options{}), pagecache.NewPacer()
	n.archive.cache = archiveread.NewCache()
	n.throttle = ratelimiter.NewNode(ratelimiter.Options{Log: n.log, ReduceReads: n.budget.SetReduced})
	n.closers = append(n.closers, func() error { n.throttle.Close(); return nil })
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	if o.Listener != nil {
		n.listeners = daemon.ListenerSet{{Name: daemon.ListenerBroker, Listener: o.Listener}}
	} else if n.listeners, err = daemon.Listen(o.Settings, o.Listen); err != nil {
		return nil, err
	}
	n.closers = append(n.closers, n.listeners.Close)
	if err := errors.Join(n.openCertificate(), n.openRegistrationTLS()); err != nil {
		return nil, err
	}
	if _, err := n.bucketOf(o.Settings.Archive); err != nil {
		return nil, err
	}
	if err := n.openSignOn(); err != nil {
		return nil, err
	}
	defer n.serveStartup()()
	folder, err := n.openData()
	if err != nil {
		return nil, err
	}
	if err := n.openAll(ctx, folder); err != nil {
		return nil, daemon.Explain(folder, err)
	}
	n.followSettings()
	n.decideFormats()
	return n, nil
}

// openData takes the data folder and gives its path.
func (n *Server) openData() (string, error) {
	attrs := []any{"version", n.opts.Version}
	folder := n.opts.Settings.Data
	if n.opts.Disk == nil {
		n.opts.Disk = disk.Default
		data, err := daemon.OpenData(folder)
		if err != nil {
			return "", err
		}
		n.closers = append(n.closers, data.Close)
		folder, n.data, n.raise = data.Path, data, data.Raise
		attrs = append(attrs, "data", data.Path, "node", data.Node.ID)
	}
	for _, ln := range n.listeners {
		attrs = append(attrs, ln.Name, ln.Addr().String())
	}
	n.log.Info("metaq starts", attrs...)
	return folder, nil
}

// Run serves until ctx ends or the shard can't go on. It is called once.
func (n *Server) Run(ctx context.Context) error {
	if n.cluster != nil {
		return n.run(ctx) // it is ready only after an election: see runReadyAndResign
	}
	if err := n.makeInitialUser(ctx); err != nil {
		return err
	}
	return n.whileReady(ctx, n.run)
}

// whileReady reports the server as ready for as long as f runs.
func (n *Server) whileReady(ctx context.Context, f func(context.Context) error) (err error) {
	removeReady, err := n.writeReady(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, removeReady()) }()
	n.warnOfCopy()
	n.log.Info("ready")
	return f(ctx)
}

// Close closes what Open has opened, in reverse; Run must have ended. It may be called twice.
func (n *Server) Close() error {
	var errs []error
	for _, closeIt := range slices.Backward(n.closers) {
		errs = append(errs, closeIt())
	}
	n.closers = nil
	return errors.Join(errs...)
}

// Broker returns the node's broker, for callers in the same process.
func (n *Server) Broker() *broker.Broker { return n.broker }

// LockedError means that another process has locked the data folder.
type LockedError = daemon.LockedError

// Settings returns the default settings with the given values applied, by name.
func Settings(values map[string]string) (daemon.Settings, error) {
	s, _, err := daemon.Load(daemon.Sources{Flags: values})
	return s, err
}

// Address returns the address of the broker's listener.
func (n *Server) Address() string { return n.Addresses()[daemon.ListenerBroker] }

// Addresses returns the addresses of the open listeners, by name (daemon.ListenerBroker, …).
func (n *Server) Addresses() map[string]string {
	all := n.listeners.Addresses()
	maps.Copy(all, n.host.Addresses())
	return all
}

// brokerOptions returns the broker options of a shard in the data folder.
func (n *Server) brokerOptions(data, name string) broker.Options {
	s := n.opts.Settings
	durability := shard.Sync
	if s.Durability == daemon.DurabilityAsync {
		durability = shard.Async
	}
	young := s.NewGroupStartBytes
	if young == 0 {
		young = -1
	}
	o := broker.Options{
		Shard: n.replicated(shard.Options{
			FS: n.opts.Disk, Dir: filepath.Join(data, name), Durability: durability, SyncInterval: s.SyncInterval, SegmentBytes: s.SegmentBytes,
			RingBytes: int(s.RingBytes), CheckpointBytes: s.CheckpointBytes, CheckpointInterval: s.CheckpointInterval, CheckRate: s.CheckBytesPerSecond,
			Cache: &n.cache, Pacer: n.pacer, Packing: n.recordPacking, Failed: func(err error) { n.failed <- err },
			Established: n.established(name), Repaired: n.repairRecorder(name),
		}),
		Config: n.config(s), Budget: n.budget, ArchiveCache: n.archive.cache, Node: n.throttle, YoungBytes: young, Now: n.opts.Now, Raise: n.raise, Log: n.log,
		Routes: n.routesOf, Catalog: func() *broker.Broker { return n.broker }, FolderFormat: n.dataFormat,
	}
	if n.cluster != nil {
		o.ClusterFormat, o.CheckFormat = n.cluster.DataFormat, n.cluster.CheckFormat
		o.MayPass = func(ctx context.Context, q barrier.Question, awaits map[string]barrier.Offsets) bool {
			return n.manage.MayPass(ctx, q, awaits)
		}
	}
	return o
}

// classicOptions returns the options that the classic protocol handlers of all shards share.
func (n *Server) classicOptions(shard string) classic.Options {
	o := classic.Options{NameServer: nameServerAdapter{n.names}, Failures: &n.frontends.failures, Log: n.log}
	o.Admin.SetOnShard, o.Admin.Started, o.Admin.Publish = n.setOnShard, n.started, n.publish
	o.Proxy.Memory, o.RefusePlainSecrets = n.memory, !n.opts.Settings.AllowPlainSecrets
	o.Access = func() *access.Service { return n.access } // the handler is created before n.access
	o.Admin.Describe = func() []protocol.Setting { return n.describeShard(shard) }
	if n.cluster != nil {
		o.Proxy.Spool, o.Proxy.Shard = spoolKeeper{n}, shard
		o.Admin.Followers = func(ctx context.Context) []protocol.HAConnectionInfo { return n.followers(ctx, shard) }
	}
	return o
}

func (n *Server) connectionOptions() remoting.Options {
	s := n.opts.Settings
	return remoting.Options{
		NewWorker: n.classicHandler.NewWorker, HTTP: n.http.ServeConn, HTTP2: n.frontends.listeners[admission.GRPC].Put, Peer: n.peers(),
		Dedicated: n.dedicatedListeners(),
		MaxConns:  s.MaxConnections, MaxTotalOut: s.MaxAnswerBytes, IdleTimeout: s.IdleTimeout, NoLoop: n.opts.NoLoop, Log: n.log,
		SignInRequired: n.broker.RequiresAuthentication, Memory: n.memory, ReadProxyHeader: proxies.Trusted(s.TrustedProxies).ReadHeader,
		ShareThreads: n.cluster != nil, TLS: n.certificate.Config(), VerifyClient: n.certificate.VerifyClient, RequireTLS: n.requiresTLS(),
	}
}

func (n *Server) open(data string) (err error) {
	s := n.opts.Settings
	b, rec, err := broker.Open(n.brokerOptions(data, s.Shard))
	if err != nil {
		return fmt.Errorf("open broker: %w", err)
	}
	n.log.Debug("log recovered", "recovery", fmt.Sprintf("%+v", rec))
	n.broker = b
	n.closers = append(n.closers, b.Close)
	if c := n.config(s); c.MaxMessageBytes < s.MaxMessageBytes {
		n.log.Warn("messages may not be as large as max-message-bytes says: the log has smaller files, and keeps their size",
			"max_message_bytes", s.MaxMessageBytes, "largest_message", c.MaxMessageBytes)
		b.Configure(c)
	}
	n.findAddresses()
	if err := n.openNames(filepath.Join(data, "nameserver")); err != nil {
		return err
	}
	classicOpts := n.classicOptions(s.Shard)
	classicOpts.Broker, classicOpts.Proxy.Dial, classicOpts.Admin.Set, classicOpts.Admin.Settle = b, n.dialer(), n.set, n.Settle
	classicOpts.Admin.API, classicOpts.Proxy.RefreshRoute = n.serveClassicAPI, n.refreshRoute
	classicOpts.StoreHost = func(*remoting.Session) netip.AddrPort { return n.addresses.storeHost() }
	classicOpts.Admin.Settings = func() map[string]string { return n.settingsOf(s.Shard).RocketMQ() }
	n.classicHandler = classic.New(classicOpts)
	n.closers = append(n.closers, func() error { n.classicHandler.Close(); return nil })
	if err := errors.Join(n.openAlarms(), n.openSpoolFiles(data)); err != nil {
		return err
	}
	n.openHTTP()
	n.remote, err = remoting.New(n.connectionOptions())
	if err != nil {
		return err
	}
	n.closers = append(n.closers, func() error { return n.remote.Shutdown(context.Background()) }) // at once, when it has run
	for _, ln := range n.listeners {
		n.remote.Listen(ln.Name, ln.Listener)
	}
	if n.cluster != nil {
		n.openReplica()
		n.openShards(data)
	}
	return nil
}

// run serves until ctx ends or the shard can't go on.
func (n *Server) run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go func() { // ends with ctx
		select {
		case err := <-n.failed:
			stop(fmt.Errorf("shard %s has failed: %w", n.opts.Settings.Shard, err))
		case <-ctx.Done():
		}
	}()
	defer n.limitStop(ctx)()
	var g daemon.Group
	g.Add("broker", n.broker.Run)
	g.Add("settings", n.runOverrides)
	g.Add("formats", n.runFormats)
	g.Add("expiry", n.approval.Run)
	g.Add("credentials", n.access.Run)
	g.Add("audit copies", n.auditCopies.Run)
	g.Add("resends", n.deadLetters.RunResends)
	g.Add("resizes", n.manage.RunResizes)
	g.Add("Kafka's transactions", n.kafkaTransactions.Run)
	g.Add("bindings", n.routing.Run)
	g.Add("queues", n.queues.Run)
	g.Add("store host", n.addresses.run)
	g.Add("name server", n.names.Run)
	if n.registrar != nil && n.cluster == nil { // else it is the leader's duty
		g.Add("registration", n.registrar.Run)
	}
	if n.cluster == nil {
		g.Add("imports", n.registerImportedControl)
		g.Add("forwarder", n.forwardControl)
	}
	g.Add("http", n.http.Run)
	g.Add("monitor", n.runMonitor)
	g.Add("connections", func(ctx context.Context) error { return shards.Serve(ctx, n.requests, n.remote, n.log) })
	if n.cluster != nil {
		g.Add("cluster", n.cluster.Run)
		g.Add("shards", n.host.Run)
		g.Add("spool", n.spool.Run)
	}
	g.Add("protocols", n.frontends.run) // they stop while the shards still serve their last calls
	if n.cluster != nil {
		g.Add("readiness", n.runReadyAndResign)
	}
	err := g.Run(ctx)
	n.handovers.Wait()
	cause := context.Cause(ctx)
	if err == nil && n.broker.Shard().Failure() != nil {
		err = cause
	}
	return err
}

// config returns the broker's configuration from the settings.
func (n *Server) config(s daemon.Settings) broker.Config {
	c := broker.Defaults()
	c.Cluster, c.Name = s.Cluster, s.Shard
	if n.cluster != nil {
		c.Logs, c.RetainedBytes, c.CopiedBytes, c.Shards, c.Others = n.logs, n.retainedBytes, n.copiedBytes, n.routedShards, otherShards{n}
	}
	c.MaxMessageBytes, c.AutoCreateTopics, c.AutoCreateGroups = s.MaxMessageBytes, s.AutoCreateTopics, s.AutoCreateGroups
	if n.broker != nil {
		c.MaxMessageBytes = min(c.MaxMessageBytes, n.broker.Shard().MaxBatch()-daemon.MaxMessageOverhead)
	}
	c.DefaultQueues, c.Permission, c.DelayLevels = int32(s.DefaultTopicQueues), int32(s.BrokerPermission), s.DelayLevels
	c.MaxPullBytes, c.MaxPullMessages, c.MaxWaiters = s.MaxPullBytes, s.MaxPullMessages, s.MaxWaiters
	c.MaxTimer, c.MaxTimers, c.MaxTransactions = s.MaxDelay, s.MaxTimers, s.MaxTransactions
	c.PopRetryPercent, c.PriorityRetryPercent = s.PopRetryPercent, s.PriorityRetryPercent
	c.PriorityAscending, c.SeparateRetryQueues = s.PriorityAscending, s.SeparateRetryQueues
	c.MaxPopped, c.MaxDedup, c.MaxLights = s.MaxPopped, s.MaxDedupMessages, s.MaxLightQueues
	c.AdminNetworks, c.MaxAuditEvents = s.ClassicAdminFrom, s.MaxAuditEvents
	c.AuditTime, c.CopyAuditEvent = s.AuditTime, n.auditCopies.Add
	c.Authentication, c.IgnoreRules, c.RestrictBodies = authentications[s.Authentication], !s.EnforceRules, s.RestrictBodies
	c.MaxTopics, c.MaxGroups, c.MaxSubscriptions = s.MaxTopics, s.MaxGroups, s.MaxSubscriptions
	c.TopicShards = s.TopicShards
	c.MaxReplies, c.StoreReplies = s.MaxReplies, s.StoreReplies
	c.CheckTypes, c.MixedTypes = s.CheckMessageTypes, s.MixedMessageTypes
	c.RetentionTime, c.RetentionBytes = s.RetentionTime, s.RetentionBytes
	c.DeleteUnconsumed, c.GroupAbsence = s.RetentionUnconsumed == daemon.DeleteUnconsumed, s.GroupAbsenceTime
	c.CompactionLag, c.FollowerWait = s.CompactionLag, s.RetentionFollowerWait
	c.DiskMaxUse, c.DiskStopUse = float64(s.DiskMaxUse)/100, float64(s.DiskStopUse)/100
	c.RetainedMaxUse, c.ExpireOnTime = float64(s.RetainedMaxUse)/100, n.expiresOnTime(s.ExpireOnTime)
	c.TransactionTimeout, c.TransactionInterval = s.TransactionTimeout, s.TransactionCheckInterval
	c.TransactionChecks, c.RejectTransactions, c.MaxPreparedBytes = s.TransactionCheckMax, s.RejectTransactions, s.MaxPreparedBytes
	c.TraceOn, c.ServerReset = s.TraceOn, s.ServerSideReset
	c.ClientExpiry, c.LockLease = s.ClientExpiry, s.LockLease
	n.configureArchive(&c, s)
	return c
}

// port returns the port of a listener, or 0 if the listener is off.
func (n *Server) port(listener string) int {
	for _, ln := range n.listeners {
		if ln.Name == listener {
			return ln.Addr().(*net.TCPAddr).Port
		}
	}
	return 0
}
