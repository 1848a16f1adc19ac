package config

import (
	"net/netip"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// Config is the broker's settings, which an operator can change while the broker runs.
type Config struct {
	Cluster string
	Name    string // of the broker: the shard's name
	Region  string // property MSG_REGION
	TraceOn bool

	MaxMessageBytes  int
	AutoCreateTopics bool
	AutoCreateGroups bool
	DefaultQueues    int32 // of TBW102, so of topics made by a send
	TopicShards      int   // of a new topic in a large cluster
	Permission       int32 // bits 2 WRITE, 4 READ
	DelayLevels      []time.Duration
	CheckTypes       bool          // messages are refused whose type is not that of their topic
	MixedTypes       bool          // topics may have the type MIXED
	MaxTimer         time.Duration // how far ahead a message may be timed
	MaxTimers        int           // messages that wait for their time, without retries

	PopRetryPercent      int  // of pops that look at the retry topics first
	PriorityRetryPercent int  // the same for pops by priority
	PriorityAscending    bool // the queue with the highest number is the most urgent one
	SeparateRetryQueues  bool // a popped message keeps its queue's number in the retry topic

	TransactionTimeout  time.Duration // until a producer is asked about a half message that names no immunity
	TransactionInterval time.Duration // until it is asked again
	TransactionChecks   int           // so often the sender is asked
	MaxTransactions     int           // half messages that nobody has decided
	MaxPreparedBytes    int64         // of the XA branches of a shard
	RejectTransactions  bool          // half messages are refused

	MaxPullBytes    int // of one answer; at least one message is returned
	MaxPullMessages int // of one answer, whatever the client asks for
	MaxScan         int // index entries looked at by one pull that filters
	MaxScanBytes    int // of records and their properties looked at by one pull that filters; one record is in any case
	MaxWaiters      int // waiting pulls and pops
	MaxPopped       int // messages of one queue that a group has popped and not acknowledged
	MaxDedup        int // messages in the windows of all topics that are stored once
	MaxLights       int // light queues
	MaxAuditEvents  int // of reads, and of routine work
	AuditTime       time.Duration
	// CopyAuditEvent gets each event as JSON, and must not block. It may be nil.
	CopyAuditEvent   func(id string, event []byte)
	AdminNetworks    []netip.Prefix // that may administer without a login although there are users
	Authentication   Authentication
	IgnoreRules      bool          // every authenticated caller may do what a rule could allow
	RestrictBodies   bool          // looking at a body needs the right to subscribe
	MaxTopics        int           // with those that are made by use
	MaxGroups        int           // of consumers
	MaxSubscriptions int           // pairs of group and topic
	MaxReplies       int           // replies in flight from consumers to requesters
	StoreReplies     bool          // replies are also stored in their topic
	LockLease        time.Duration // of a queue lock
	ClientExpiry     time.Duration // of a client without heartbeat
	ServerReset      bool          // offsets are reset here, and pulls follow; else the members are told to do it

	RetentionTime    time.Duration
	DeleteUnconsumed bool                                      // the server's retention deletes awaited messages too
	GroupAbsence     time.Duration                             // after which a group without members or commits holds no messages
	FollowerWait     time.Duration                             // by which retention is put off for a replica that is behind
	RetentionBytes   int64                                     // 0 = none
	CompactionLag    time.Duration                             // age at which messages with a newer one of their key go, where a topic says so
	DiskMaxUse       float64                                   // share of the disk above which the oldest segments go
	DiskStopUse      float64                                   // share of the disk above which sends are refused
	RetainedMaxUse   float64                                   // share of the disk for the topics that outlive the log
	ExpireOnTime     bool                                      // queues are trimmed by RetentionTime also while their segment stays
	RetentionPeriod  time.Duration                             // between two looks at the disk and the age of the log
	StoreHost        func(local netip.AddrPort) netip.AddrPort // address that clients are told, for one by which a client came

	Logs          func() []*commitlog.Log // of all shards on the disk; nil: there is only this one
	RetainedBytes func() int64            // of all shards on the disk; nil: there is only this one
	CopiedBytes   func() int64            // likewise: what messages take beyond the logs
	Shards        func() []string         // of the cluster; nil: there is only this one. It must not take a state lock.
	Others        OtherShards             // nil: there are no other shards

	WriteBlock *WriteBlock

	Archive        Bucket               // nil: there is none
	ArchiveOwner   string               // the folder of this cluster's objects
	ClusterID      string               // empty on a single server
	FormerClusters []string             // the IDs of the clusters that this one has taken over from
	ArchiveGrace   time.Duration        // for which an expired object stays
	CompressAfter  func() time.Duration // the age at which a segment is compressed; nil or 0: never

	// PerShard has the settings of the shards that have their own, and under "" those of the others. It is nil if no shard has its own.
	PerShard map[string]ShardSettings
}

// Authentication is the setting require-authentication.
type Authentication uint8

// The values.
const (
	AuthenticationOff      Authentication = iota
	AuthenticationObserved                // callers that would be refused are listed, and served
	AuthenticationRequired
)

// String is the setting's value.
func (a Authentication) String() string { return [...]string{"false", "observe", "true"}[a] }

// Defaults returns the settings that RocketMQ's clients expect of a broker.
func Defaults() Config {
	return Config{
		Cluster: "DefaultCluster", Name: "broker-a", Region: "DefaultRegion", TraceOn: true,
		MaxMessageBytes: 4 << 20, AutoCreateTopics: true, AutoCreateGroups: true, DefaultQueues: 8, Permission: 6,
		DelayLevels: DefaultDelayLevels(), MaxTimer: 40 * 24 * time.Hour, MaxTimers: 100_000_000,
		TransactionTimeout: 6 * time.Second, TransactionInterval: 30 * time.Second, TransactionChecks: 15, MaxTransactions: 1_000_000,
		MaxPreparedBytes: 64 << 20,
		MaxPullBytes:     256 << 10, MaxPullMessages: 4096, MaxScan: 800, MaxScanBytes: 4 << 20, MaxWaiters: 100_000, MaxPopped: 100_000, MaxDedup: 1 << 24, MaxLights: 100_000, MaxTopics: 30_000, AuditTime: 365 * 24 * time.Hour, MaxAuditEvents: 20_000, MaxGroups: 20_000, MaxSubscriptions: 200_000, MaxReplies: 10_000, StoreReplies: true,
		PopRetryPercent: 20, PriorityAscending: true,
		LockLease: time.Minute, ClientExpiry: 2 * time.Minute, ServerReset: true,
		RetentionTime: 72 * time.Hour, CompactionLag: 15 * time.Minute, DiskMaxUse: 0.85, DiskStopUse: 0.9, RetainedMaxUse: 0.5, RetentionPeriod: time.Second,
		ArchiveGrace: 7 * 24 * time.Hour, GroupAbsence: 7 * 24 * time.Hour,
		StoreHost: func(local netip.AddrPort) netip.AddrPort { return local },
	}
}

// DefaultDelayLevels are RocketMQ's 18 levels.
func DefaultDelayLevels() []time.Duration {
	d := []time.Duration{time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second}
	for m := 1; m <= 10; m++ {
		d = append(d, time.Duration(m)*time.Minute)
	}
	return append(d, 20*time.Minute, 30*time.Minute, time.Hour, 2*time.Hour)
}

// MayCreateGroup reports whether a group is made when somebody first uses it.
func (c *Config) MayCreateGroup(name string) bool {
	return (c.AutoCreateGroups || message.IsSystemGroup(name)) && message.ValidGroup(name) == nil
}

// Bits of the permission of a broker or a topic.
const (
	PermWrite     = 2
	PermRead      = 4
	PermReadWrite = PermRead | PermWrite
)
