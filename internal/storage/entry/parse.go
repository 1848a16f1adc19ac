package entry

import (
	"fmt"
	"maps"
	"slices"
)

// kinds names the kinds and makes commands of them.
var kinds = map[Kind]struct {
	name string
	make func() Command
}{
	KindPutTopic:      {"put topic", func() Command { return new(PutTopic) }},
	KindDeleteTopic:   {"delete topic", func() Command { return new(DeleteTopic) }},
	KindPutGroup:      {"put group", func() Command { return new(PutGroup) }},
	KindDeleteGroup:   {"delete group", func() Command { return new(DeleteGroup) }},
	KindCommitOffsets: {"commit offsets", func() Command { return new(CommitOffsets) }},
	KindResetOffsets:  {"reset offsets", func() Command { return new(ResetOffsets) }},
	KindDropLog:       {"drop log", func() Command { return new(DropLog) }},
	KindTimerDone:     {"timer done", func() Command { return new(TimerDone) }},
	KindPutSetting:    {"put setting", func() Command { return new(PutSetting) }},

	KindEndTransaction:   {"end transaction", func() Command { return new(EndTransaction) }},
	KindCheckTransaction: {"check transaction", func() Command { return new(CheckTransaction) }},

	KindAuditRecord: {"note", func() Command { return new(AuditRecord) }},

	KindTrimQueues: {"trim queues", func() Command { return new(TrimQueues) }},
	KindPutLights:  {"put light queues", func() Command { return new(PutLights) }},
	KindCompact:    {"compact queue", func() Command { return new(Compact) }},

	KindPop:        {"pop", func() Command { return new(Pop) }},
	KindAckPops:    {"acknowledge pops", func() Command { return new(AckPops) }},
	KindHidePop:    {"hide popped message", func() Command { return new(HidePop) }},
	KindEndPops:    {"end pops", func() Command { return new(EndPops) }},
	KindReturnPops: {"return popped messages", func() Command { return new(ReturnPops) }},
	KindPopMode:    {"pop mode", func() Command { return new(PopMode) }},

	KindRenewPops:   {"renew pops", func() Command { return new(RenewPops) }},
	KindPostponePop: {"postpone popped message", func() Command { return new(PostponePop) }},

	KindOwnQueues: {"own queues", func() Command { return new(OwnQueues) }},

	KindPutOverride:    {"put override", func() Command { return new(PutOverride) }},
	KindDeleteOverride: {"delete override", func() Command { return new(DeleteOverride) }},
	KindDeleteOffsets:  {"delete offsets", func() Command { return new(DeleteOffsets) }},

	KindPutRecord: {"put record", func() Command { return new(PutRecord) }},

	KindPopFIFO:      {"pop by message group", func() Command { return new(PopFIFO) }},
	KindRequeuePop:   {"requeue popped message", func() Command { return new(RequeuePop) }},
	KindFilterQueued: {"filter queued messages", func() Command { return new(FilterQueued) }},

	KindSkipOffsets: {"skip offsets", func() Command { return new(SkipOffsets) }},
	KindBackdate:    {"backdate", func() Command { return new(Backdate) }},

	KindPrepareBranch: {"prepare XA branch", func() Command { return new(PrepareBranch) }},
	KindEndBranch:     {"end XA branch", func() Command { return new(EndBranch) }},

	KindProducerBatch:          {"note producer's batch", func() Command { return new(ProducerBatch) }},
	KindTransactionBatch:       {"add batch to producer's transaction", func() Command { return new(TransactionBatch) }},
	KindEndProducerTransaction: {"end producer's transaction", func() Command { return new(EndProducerTransaction) }},

	KindPlanObject:    {"plan archive object", func() Command { return new(PlanObject) }},
	KindAddObject:     {"add archive object", func() Command { return new(AddObject) }},
	KindExpireObjects: {"expire archive objects", func() Command { return new(ExpireObjects) }},
	KindForgetObjects: {"forget archive objects", func() Command { return new(ForgetObjects) }},
	KindDisownObjects: {"disown archive objects", func() Command { return new(DisownObjects) }},

	KindRetainTopic: {"retain topic", func() Command { return new(RetainTopic) }},
}

// formats are the kinds that not every program knows, with the format of data folders that came with them.
var formats = map[Kind]int{
	KindOwnQueues: 2, KindPutOverride: 3, KindDeleteOverride: 3, KindDeleteOffsets: 3, KindPutRecord: 5,
	KindPopFIFO: 8, KindRequeuePop: 8, KindFilterQueued: 8, KindRenewPops: 8, KindPostponePop: 8,
	KindSkipOffsets: FormatImport, KindBackdate: FormatImport,
	KindPrepareBranch: FormatBranches, KindEndBranch: FormatBranches, KindProducerBatch: FormatProducers,
	KindPlanObject: FormatArchive, KindAddObject: FormatArchive, KindExpireObjects: FormatArchive, KindForgetObjects: FormatArchive, KindDisownObjects: FormatArchive,
	KindRetainTopic: FormatRetention, KindTransactionBatch: FormatProducerTransactions, KindEndProducerTransaction: FormatProducerTransactions,
}

// Format returns the format version that a data folder must declare before its log contains this kind of command. Older programs would
// otherwise skip the command silently.
func (k Kind) Format() int { return max(formats[k], 1) }

// Kinds are all kinds there are, in order. Tests go by it, so that none is forgotten.
func Kinds() []Kind { return slices.Sorted(maps.Keys(kinds)) }

// Known reports whether this program knows the kind.
func (k Kind) Known() bool {
	_, ok := kinds[k]
	return ok
}

// String names the kind.
func (k Kind) String() string {
	if of, ok := kinds[k]; ok {
		return of.name
	}
	return fmt.Sprintf("kind %d", byte(k))
}

// Parse reads the command, whichever it is. The error is ErrMalformed, also for a kind that this program does not know.
func (c Raw) Parse() (Command, error) {
	of, ok := kinds[c.Kind]
	if !ok {
		return nil, fmt.Errorf("%w: %v is not known here", ErrMalformed, c.Kind)
	}
	command := of.make()
	if err := command.ParseBody(c.Body); err != nil {
		return nil, fmt.Errorf("read command to %v: %w", c.Kind, err)
	}
	return command, nil
}

// FormatPacked is the data format that packed records need.
const FormatPacked = 15
