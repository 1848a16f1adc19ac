package daemon

import (
	"log/slog"
	"net/netip"
	"time"
)

// Durability says what an acknowledgement of a send means.
type Durability string

// The two durabilities.
const (
	DurabilitySync  Durability = "sync"  // on the disk
	DurabilityAsync Durability = "async" // in the page cache; on the disk within Settings.SyncInterval
)

// Off is the value of a port that is not opened.
const Off = -1

// Settings is the configuration of a server, read and checked. It is a plain value: copies are independent, except that maps and
// slices in it must not be changed. The meaning, unit and default of each field stand in Table.
type Settings struct {
	// Where and who.
	Data      string
	ReadyFile string
	Cluster   string
	Shard     string

	// Listeners. A port is 1 to 65535, 0 for any free one, or Off.
	Bind             string // an IP address
	AllowAnonymous   bool
	NameserverPort   int
	BrokerPort       int
	VIPPort          int
	GRPCPort         int
	HTTPPort         int
	DedicatedPorts   map[string]int // by the name of the protocol
	ExternalPorts    ExternalPorts
	Advertise        Advertise
	ClassicAdminFrom []netip.Prefix
	TrustedProxies   []netip.Prefix
	Nameservers      []string // host:port of other name servers

	// The cluster.
	Join              []string // host:port of nodes; none: the server is alone
	JoinNodes         int
	Shards            int // of a new cluster; 0: one for each node
	ScaleOut          Switch
	TopicShards       int
	RebuildAfter      time.Duration // 0 = never, or AutoDuration
	RebuildShards     int
	ShardDrainTime    time.Duration
	ClusterSecret     string
	ClusterSecretFile string
	SpareProcessor    bool // see [QuietScheduler]

	// The log.
	Durability          Durability
	SyncInterval        time.Duration
	SegmentBytes        int64
	RingBytes           int64
	PackedRecords       Switch
	CheckpointBytes     int64
	CheckpointInterval  time.Duration
	CheckBytesPerSecond int64 // 0 = never

	// Replicas.
	Zone, Region           string
	Learner                bool
	SnapshotBytesPerSecond int64 // 0 = no limit
	SpoolBytes             int64 // 0 = nothing is spooled
	RetentionFollowerWait  time.Duration

	// Retention.
	CompressAfter     time.Duration // 0 = never, or AutoDuration
	Archive           string
	ArchiveGrace      time.Duration
	ArchiveCacheBytes int64

	RetentionTime       time.Duration
	RetentionUnconsumed Unconsumed
	GroupAbsenceTime    time.Duration
	CompactionLag       time.Duration
	RetentionBytes      int64 // 0 = no limit
	DiskMaxUse          int   // percent
	DiskStopUse         int   // percent
	RetainedMaxUse      int   // percent
	ExpireOnTime        Switch

	KafkaOffsetsRetention time.Duration // 0 = for ever, or AutoDuration

	// Topics, groups, messages.
	AutoCreateTopics   bool
	AutoCreateGroups   bool
	NewGroupStartBytes int64 // 0 = never
	DefaultTopicQueues int
	MaxMessageBytes    int
	DelayLevels        DelayLevels
	MaxDelay           time.Duration
	BrokerPermission   int // bits: 4 read, 2 write
	StoreReplies       bool
	CheckMessageTypes  bool
	MixedMessageTypes  bool
	TraceOn            bool
	ServerSideReset    bool

	PopRetryPercent      int
	PriorityRetryPercent int
	PriorityAscending    bool
	SeparateRetryQueues  bool

	// Transactions.
	TransactionTimeout       time.Duration
	TransactionCheckInterval time.Duration
	TransactionCheckMax      int
	RejectTransactions       bool

	// Limits.
	MaxConnections      int
	IdleTimeout         time.Duration
	ClientExpiry        time.Duration
	KafkaSessionTimeout time.Duration

	KafkaMaxTransactionTimeout time.Duration
	ConsumerTimeout            time.Duration
	MaxTransactionalIDs        int

	LockLease              time.Duration
	MaxWaiters             int
	MaxReplies             int
	MaxPullBytes           int
	MaxPullMessages        int
	MaxAnswerBytes         int64
	MaxPopped              int
	MaxDedupMessages       int
	MaxLightQueues         int
	MaxTopics              int
	MaxGroups              int
	MaxSubscriptions       int
	MaxTimers              int
	MaxTransactions        int
	MaxPreparedBytes       int64
	ColdReadBytesPerSecond int64 // 0 = no limit, -1 = auto
	ColdCacheBytes         int64 // 0 = no limit, -1 = auto
	RequestMemoryBytes     int64 // 0 = no limit, -1 = auto
	MaxHeldBytes           int64
	DegradationStep        int // -1 = auto
	DegradationWait        time.Duration
	DegradationWaitHigh    time.Duration

	// Operation.
	LogLevel              slog.Level
	MetricsMaxLags        int
	HTTPHosts             string
	MaxAuditEvents        int
	AuditTime             time.Duration
	AuditFile, AuditTopic string
	Profiling             bool

	Monitoring
	TLS
	Access
	Registration
	SignOn

	// Extra are RocketMQ's keys that have no row in Table: those of the name server, and deleteWhen.
	Extra map[string]string

	vipAuto bool // VIPPort follows BrokerPort
}

// Port returns the port of a listener by its name, Off for a name that does not exist.
func (s Settings) Port(listener string) int {
	switch listener {
	case ListenerNameserver:
		return s.NameserverPort
	case ListenerBroker:
		return s.BrokerPort
	case ListenerVIP:
		return s.VIPPort
	case ListenerGRPC:
		return s.GRPCPort
	case ListenerHTTP:
		return s.HTTPPort
	}
	if port, ok := s.DedicatedPorts[listener]; ok {
		return port
	}
	return Off
}

// derive fills what follows from other settings, and rounds sizes as the log needs them.
func (s *Settings) derive() {
	s.SegmentBytes = min((s.SegmentBytes+pageBytes-1)/pageBytes*pageBytes, 4*gib-pageBytes)
	s.RingBytes = powerOfTwo(s.RingBytes)
	if !s.vipAuto {
		return
	}
	switch {
	case s.BrokerPort <= 0:
		s.VIPPort = s.BrokerPort // any free port, or off
	case s.BrokerPort <= 2:
		s.VIPPort = Off // no port number is two below
	default:
		s.VIPPort = s.BrokerPort - 2
	}
}

// Switch is the value of a setting that turns a feature on or off.
type Switch string

// The values of a Switch.
const (
	SwitchAuto Switch = "auto"
	SwitchOn   Switch = "on"
	SwitchOff  Switch = "off"
)

// Unconsumed says whether the server's retention deletes awaited messages.
type Unconsumed string

// The values of retention-unconsumed.
const (
	KeepUnconsumed   Unconsumed = "keep"
	DeleteUnconsumed Unconsumed = "delete"
)

// AutoDuration is the value auto of compress-after, rebuild-after and kafka-offsets-retention.
const AutoDuration time.Duration = -1

// Archive is the name of the setting.
const Archive = "archive"
