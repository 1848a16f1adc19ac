package inventory

// Operation is an action of an operator that may affect stored state.
type Operation int

// The operations.
const (
	RemoveNode Operation = iota
	RemoveShard
	Takeover // for what the survivors have
	Salvage  // for what only a stopped node has
	Backup
	Restore
	DeleteTopic
	operations
)

// Operations names them all, in order.
var Operations = [operations]string{"Removing a node", "Removing a shard", "Takeover", "Salvage", "Backup", "Restore", "Deleting its topic"}

// Fate is the effect of an operation on a kind of state.
type Fate string

// The fates, as the manual calls them.
const (
	Kept    Fate = "Kept"
	Blocks  Fate = "Blocks it" // the operation waits or is refused while the state exists
	Dropped Fate = "Dropped"
	Held    Fate = "Held" // kept, and without effect until an operator acts
)

// Kind is a kind of state that a node or a shard stores.
type Kind struct {
	Name  string
	Fates [operations]Fate
	// Parts are where it is stored: the commands of package entry, the tables of records, and the files of the data folder.
	Parts []string
}

// Kinds is the inventory.
var Kinds = []Kind{
	{"Messages", fates{Kept, Blocks, Kept, Kept, Kept, Kept, Dropped}, []string{"KindDropLog", "KindTrimQueues", "KindPutLights", "KindCompact"}},
	{"Retained messages", fates{Kept, Blocks, Kept, Kept, Kept, Kept, Dropped}, []string{"KindRetainTopic"}},
	{"Archived messages", fates{Kept, Blocks, Kept, Kept, Kept, Kept, Dropped}, []string{
		"KindPlanObject", "KindAddObject", "KindExpireObjects", "KindForgetObjects", "KindDisownObjects", "archiving.ownerRecords",
	}},
	{"Timers", fates{Kept, Blocks, Kept, Kept, Kept, Kept, Kept}, []string{"KindTimerDone"}},
	{"Half messages", fates{Kept, Blocks, Kept, Kept, Kept, Kept, Kept}, []string{"KindEndTransaction", "KindCheckTransaction"}},
	{"XA branches", fates{Kept, Blocks, Kept, Kept, Kept, Kept, Blocks}, []string{"KindPrepareBranch", "KindEndBranch"}},
	{"Leases", fates{Kept, Blocks, Kept, Dropped, Kept, Kept, Dropped}, []string{
		"KindPop", "KindAckPops", "KindHidePop", "KindEndPops", "KindReturnPops", "KindPopFIFO", "KindRequeuePop", "KindFilterQueued", "KindRenewPops",
		"KindPostponePop", "KindOwnQueues",
	}},
	{"Dead letters", fates{Kept, Blocks, Kept, Kept, Kept, Kept, Kept}, []string{"letters.pageTable", "letters.progressTable", "deadletters.resendTable"}},
	{"Offsets", fates{Kept, Dropped, Kept, Dropped, Kept, Kept, Dropped}, []string{
		"KindCommitOffsets", "KindResetOffsets", "KindDeleteOffsets", "missed.counts", "holding.absences", "absentees.subgroups",
	}},
	{"Sequences", fates{Kept, Dropped, Kept, Dropped, Kept, Kept, Dropped}, []string{"KindProducerBatch"}},
	{"Open Kafka transactions", fates{Kept, Blocks, Dropped, Dropped, Dropped, Dropped, Dropped}, []string{
		"KindTransactionBatch", "kafkatxn.rows", "kafkatxn.offsetsRows",
	}},
	{"Aborted offsets", fates{Kept, Dropped, Kept, Dropped, Kept, Kept, Dropped}, []string{"KindEndProducerTransaction"}},
	{"Unforwarded messages", fates{Kept, Blocks, Kept, Kept, Kept, Kept, Dropped}, []string{"forwarder.progressTable", "forwarder.behindTable", "forwarder.epochTable"}},
	{"Marks of copies", fates{Kept, Kept, Kept, Dropped, Kept, Kept, Dropped}, []string{"routed.cursors"}},
	{"Declared queues", fates{Kept, Blocks, Kept, Kept, Kept, Kept, Dropped}, []string{"queues.table"}},
	{"Spools", fates{Blocks, Kept, Kept, Kept, Dropped, Held, Held}, []string{"node+spool", "spooled.spools", "spooling.discardedTable"}},
	{"Imports", fates{Kept, Blocks, Kept, Dropped, Kept, Held, Kept}, []string{"KindSkipOffsets", "KindBackdate", "importing.Imports", "importing.cursors"}},
}

type fates = [operations]Fate

// Configuration lists the state that contains no client data: definitions, permissions, alarms, and the metadata of nodes and the cluster.
var Configuration = []string{
	"KindPutTopic", "KindDeleteTopic", "KindPutGroup", "KindDeleteGroup", "KindPopMode", "KindPutSetting", "KindPutOverride", "KindDeleteOverride",
	"KindAuditRecord", "KindPutRecord",
	"access.*", "alarm.*", "approval.*", "audit.*", "backups.*", "breaker.*", "shards.*", "topology.takeoverTable", "salvaging.Progress",
	"admin.refusedTopics", "broker.deletions", "graph.Exchanges", "graph.Bindings", "graph.seals",
	"partitions.Tables", "resizing.Resizes", "barrier.Topics", "kafka.storedMembers", "kafka.idleGroups", "kafka.groupEpochs",
	"node+cluster", "node+former", "node+history", "node+recover", "node+recovered", "node+restoring",
}
