package alarm

import (
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Kind identifies the condition that an alarm reports.
type Kind string

// The kinds of alarms.
const (
	DeadLetters           Kind = "dead-letters"
	Lag                   Kind = "lag"
	LagAge                Kind = "lag-age"
	RetryRate             Kind = "retry-rate"
	NoConsumer            Kind = "no-consumer"
	GroupHeld             Kind = "group-held"
	GroupAbsent           Kind = "group-absent"
	UnequalSubscriptions  Kind = "unequal-subscriptions"
	OffsetJump            Kind = "offset-jump"
	Breaker               Kind = "breaker"
	BindingStopped        Kind = "binding-stopped"
	BindingLagAge         Kind = "binding-lag-age"
	BindingRetention      Kind = "binding-retention"
	BindingDeadLetters    Kind = "binding-dead-letters"
	NearLimit             Kind = "near-limit"
	Slowed                Kind = "slowed"
	LateTimers            Kind = "late-timers"
	OldTransactions       Kind = "old-transactions"
	AbandonedTransactions Kind = "abandoned-transactions"
	UndeliveredTimers     Kind = "undelivered-timers"
	OldBranches           Kind = "old-branches"
	OldKafkaTransactions  Kind = "old-kafka-transactions"
	RefusedSends          Kind = "refused-sends"
	NoLeader              Kind = "no-leader"
	ImportStalled         Kind = "import-stalled"
	BackupAge             Kind = "backup-age"
	ArchiveBehind         Kind = "archive-behind"
	ArchiveFailing        Kind = "archive-failing"
	RemovalStalled        Kind = "removal-stalled"
	ResizeStalled         Kind = "resize-stalled"
	Disk                  Kind = "disk"
	EarlyDeletion         Kind = "early-deletion"
	DiskShort             Kind = "disk-short"
	DiskFull              Kind = "disk-full"
	RetainedSpace         Kind = "retained-space"
	SlowSync              Kind = "slow-sync"
	Degraded              Kind = "degraded"
	Damage                Kind = "damage"
	RepairWaiting         Kind = "repair-waiting"
	Repaired              Kind = "repaired"
	ClockStep             Kind = "clock-step"
	NodeDown              Kind = "node-down"
	ReplicaBehind         Kind = "replica-behind"
	ZoneAtRisk            Kind = "zone-at-risk"
	StandbyLag            Kind = "standby-lag"
	StandbyRetention      Kind = "standby-retention"
	Takeover              Kind = "takeover"
	SecondCluster         Kind = "second-cluster"
	ReplicaFailed         Kind = "replica-failed"
	Spooled               Kind = "spooled"
	SpoolRefused          Kind = "spool-refused"
	Certificate           Kind = "certificate"
	AccessDenied          Kind = "access-denied"
	Expiry                Kind = "expiry"
	NewSubscription       Kind = "new-subscription"
	ReviewPending         Kind = "review-pending"
	ApplicationDecided    Kind = "application-decided"
	DeclarationExceeded   Kind = "declaration-exceeded"
	SharedProducerGroup   Kind = "shared-producer-group"
	ReceiverFailing       Kind = "receiver-failing"
)

// The kinds of subjects.
const (
	ofGroup       = "group"
	ofBinding     = "binding"
	ofShard       = "shard"
	ofNode        = "node"
	ofApplication = "application"
	ofLimit       = "limit"
	ofCapacity    = "capacity"
	ofReceiver    = "receiver"
)

// KindInfo describes a kind of alarm. Its texts contain no subject, so that a user-chosen name never becomes part of a command.
type KindInfo struct {
	Kind        Kind   `json:"kind"`
	SubjectKind string `json:"subject_kind"`
	Unit        string `json:"unit" doc:"Of value and threshold; empty for a condition that either holds or not"`
	Meaning     string `json:"meaning"`
	Next        string `json:"next"`

	threshold  float64
	forSeconds int
	severity   string
}

var kinds = []KindInfo{
	{DeadLetters, ofGroup, "messages", "The group gave up on messages, which stay unprocessed until they are sent again.",
		"Fix the consumer, then send them again from the console or with `metaq dead-letter resend`, or dismiss them.", 0, 0, Warning},
	{Lag, ofGroup, "messages", "The group consumes more slowly than messages arrive.",
		"Run `metaq group progress GROUP`; if all queues are behind, add consumers.", 100_000, 300, Warning},
	{LagAge, ofGroup, "seconds", "A message has waited long for the group: a consumer hangs, or is too slow.",
		"Find the queue with `metaq group progress GROUP`; restart its consumer, or skip the message.", 600, 60, Critical},
	{RetryRate, ofGroup, "per second", "Many messages fail, or are not acknowledged in time, and come again.",
		"Look at the consumers' logs and at the services that they call.", 1, 300, Warning},
	{NoConsumer, ofGroup, "messages", "Messages wait for a group that has no consumer.",
		"Start the consumers, or remove an unused group with `metaq group delete GROUP`.", 0, 300, Warning},
	{GroupHeld, ofGroup, "seconds", "A message has waited long, because an operator holds its group.",
		"Resume it with `metaq breaker close GROUP`, or `metaq group update GROUP --consume`.", 600, 60, Warning},
	{GroupAbsent, ofGroup, "percent", "Messages wait for a group that has gone away. After `group-absence-time` retention deletes them.",
		"Start the consumers, or remove an unused group with `metaq group delete GROUP`, and a member or subscription with `metaq offset delete --member`.", 14, 0, Warning},
	{UnequalSubscriptions, ofGroup, "", "Members of the group differ in topics, filters or model, share a client id, or get a FIFO topic in parallel.",
		"`metaq group members GROUP` says what differs. Give each application its own group.", 0, 600, Warning},
	{OffsetJump, ofGroup, "messages", "The group skips or repeats messages, although no administrator has reset it.",
		"If skipped messages are still stored, go back with `metaq offset reset`; if not, raise the retention.", 0, 0, Warning},
	{Breaker, ofGroup, "", "Most first deliveries to the group fail, probably because a service that its consumers need is down.",
		"Mend that service. With the attribute `breaker.mode=hold`, or after `metaq breaker open GROUP`, messages wait and keep their attempts.", 0, 30, Critical},
	{BindingStopped, ofBinding, "", "A binding cannot make its copies: its creator has lost a right, or its destination takes no messages.",
		"Remove the quoted cause; the binding goes on by itself. `metaq route update BINDING --adopt` lets it act with your rights.", 0, 60, Critical},
	{BindingLagAge, ofBinding, "seconds", "A message has waited long for a binding, which is paused, stopped or too slow.",
		"See `metaq route show BINDING`; resume the binding, or raise the limit of its destination.", 600, 60, Warning},
	{BindingRetention, ofBinding, "percent", "Retention is about to delete messages that a binding has not forwarded, or has done so.",
		"Let the binding catch up, or raise the `retention.time` of its source. `metaq route show BINDING` counts what is lost.", 50, 0, Critical},
	{BindingDeadLetters, ofBinding, "messages", "Copies are dead letters: their destination has refused them, or their binding was paused or stopped.",
		"Remove the causes that `metaq dead-letter list` shows, then send the messages again or dismiss them.", 0, 0, Warning},
	{NearLimit, ofCapacity, "percent", "A count, such as that of topics, groups or bindings, nears the limit at which new ones are refused.",
		"Delete those that are unused or, if the limit is a setting, raise it.", 80, 0, Warning},
	{Slowed, ofLimit, "seconds", "A rate limit or degradation has slowed a topic, group or user for a long time.",
		"See `metaq limit slowed`; lower the load, or raise the limit with `metaq limit set`.", 300, 0, Warning},
	{LateTimers, ofShard, "seconds", "Delayed messages are delivered after their time.",
		"Check the disk, and see with `metaq timer list` whether very many are due at once.", 10, 60, Warning},
	{OldTransactions, ofShard, "seconds", "A producer has neither committed nor rolled back a transaction.",
		"Start a producer of that group, or find it with `metaq txn list` and decide it yourself.", 300, 60, Warning},
	{AbandonedTransactions, ofShard, "messages", "The server has given up on transactions, so no consumer gets their messages.",
		"Find them with `metaq txn abandoned list`, and resume or dismiss each.", 0, 0, Critical},
	{UndeliveredTimers, ofShard, "messages", "Delayed messages could not enter their topic.",
		"Find them with `metaq message get --topic TIMER_UNDELIVERED_TOPIC`, and send them again. Purging that topic ends the alarm.", 0, 0, Warning},
	{OldBranches, ofShard, "seconds", "A transaction manager has not finished an XA branch.",
		"Start the application, whose recovery finishes it, or find it with `metaq txn branch list` and decide it yourself.", 300, 60, Warning},
	{OldKafkaTransactions, ofShard, "seconds", "A Kafka producer has not ended a transaction, so the consumers of its queues wait.",
		"Start the job, which commits or aborts it, or find it with `metaq txn kafka list` and abort it yourself.", 300, 60, Warning},
	{RefusedSends, ofShard, "per second", "Producers get errors, and their messages are not stored.",
		"Follow the quoted refusal; `metaq_refused_requests_total` counts all reasons.", 0, 60, Critical},
	{AccessDenied, ofShard, "", "Clients of a user are refused again and again: their secret is wrong or revoked, or they lack a right.",
		"Find them with `metaq access denied`, and the deciding rule with `metaq access why`.", 0, 120, Warning},
	{NoLeader, ofShard, "", "The shard serves nobody: most of its replicas are down or cut off.",
		"Run `metaq cluster status`, and start the missing nodes.", 0, 30, Critical},
	{ImportStalled, ofShard, "seconds", "The import of a broker makes no progress, so the source may delete messages before they are copied.",
		"See `metaq import rocketmq status`; remove the cause and run `follow` or `switch` again, or abandon the import.", 600, 0, Warning},
	{BackupAge, ofShard, "seconds", "The newest backup is old, so a disaster or a mistake would lose more than planned.",
		"Run `metaq backup create`, and look at the job that should have done so. Disable the rule if you have stopped making backups.", 26 * 3600, 0, Warning},
	{ArchiveBehind, ofShard, "seconds", "Messages have waited long for their upload. Their segments stay, so the disks may fill up.",
		"See `metaq archive status`, and repair or speed up the bucket. If a disk fills first, `metaq archive give-up` deletes those messages.", 3600, 300, Warning},
	{ArchiveFailing, ofShard, "", "The archive cannot be written or read, or an object is missing or damaged.",
		"Remove the quoted cause. `metaq archive verify` names all broken objects.", 0, 60, Critical},
	{RemovalStalled, ofShard, "seconds", "The removal of the shard takes long, because something is left on it.",
		"Repeat `metaq cluster rebalance` with the same `--shards` to see what is left; give the former number to cancel it.", 7 * 24 * 3600, 0, Warning},
	{ResizeStalled, ofShard, "seconds", "The resize of a topic takes long, and its ordered consumers wait.",
		"Run `metaq cluster status`, and see that each of the topic's shards has a leader; the resize then goes on by itself.", 600, 0, Warning},
	{EarlyDeletion, ofShard, "", "`retention-bytes` or `disk-max-use` deletes messages that nobody awaits before `retention-time`.",
		"Enlarge the disk or the limit, or lower `retention-time`.", 0, 0, Warning},
	{DiskShort, ofShard, "topics", "The disk runs short, so sends to the topics that fill it are refused.",
		"See `metaq topic holders`; consume or purge those topics, or enlarge the disk.", 0, 0, Critical},
	{Disk, ofNode, "percent", "The disk fills up: at `disk-max-use` finished messages are deleted early, and growing backlogs are refused.",
		"See `metaq topic holders`. Enlarge the disk, or lower `retention-time` or `retention-bytes`.", 80, 60, Warning},
	{DiskFull, ofNode, "", "The disk is full or read-only, so the node stores no messages.",
		"Free or add space, but delete nothing in the data folder; the node resumes by itself.", 0, 0, Critical},
	{RetainedSpace, ofNode, "percent", "The topics that are kept longer than the log fill their share of the disk: at `retained-max-use` sends to them are refused.",
		"Find them with `metaq archive topics`. Consume or purge those that keep unconsumed messages, shorten the `retention.time` of others, enlarge the disk or the share, or set an archive.", 80, 60, Warning},
	{SlowSync, ofNode, "seconds", "The disk is slow to sync, which holds up sends.",
		"Look at `iostat -x 1` and `dmesg` on the node, and move other work off that disk.", 0.1, 120, Warning},
	{Degraded, ofNode, "steps", "Sends wait long for their commit, so the node has reduced its other work.",
		"See `metaq limit degradation` and the busiest topics; limit those, or add shards and nodes.", 0, 120, Warning},
	{Damage, ofNode, "", "Messages are lost: no replica has them intact.",
		"Run `metaq doctor` on the node, and replace the disk.", 0, 0, Critical},
	{RepairWaiting, ofNode, "bytes", "A damaged log waits for an intact replica.",
		"Run `metaq cluster status`, and start the missing nodes.", 0, 30, Critical},
	{Repaired, ofNode, "", "Damage was repaired without a loss.", "Check the node's disk and memory.", 0, 0, Warning},
	{ClockStep, ofNode, "seconds", "The clock has jumped, so delayed messages may come early or late.",
		"Check the node's time service, and have it slew the clock instead of stepping it.", 2, 0, Warning},
	{NodeDown, ofNode, "", "A node does not answer, so the cluster survives one failure fewer.",
		"Start the node or repair its network; `metaq cluster status` says what is at risk.", 0, 30, Critical},
	{ReplicaBehind, ofNode, "bytes", "A replica lacks what its leader had a sample ago, and cannot take over.",
		"Run `metaq cluster status`, and check the node's disk and network.", 0, 120, Warning},
	{ZoneAtRisk, ofShard, "", "The shard would stop if one zone failed, although the cluster has zones enough to survive that.",
		"Run `metaq cluster status`; start the nodes that are down or, if all run, spread the shards with `metaq cluster rebalance`.", 0, 60, Warning},
	{StandbyLag, ofNode, "seconds", "A node of a standby region lacks recent messages, which a disaster in the active region may lose.",
		"Run `metaq cluster status`, and check the node, its disk and the link between the regions.", 30, 30, Warning},
	{StandbyRetention, ofNode, "percent", "A node of a standby region lacks much of what retention keeps. Once it is overtaken, it deletes its copy and takes a snapshot.",
		"Repair the node or the link between the regions; meanwhile raise `retention-follower-wait`, and make room on the disks.", 25, 30, Critical},
	{Takeover, ofShard, "", "The cluster has taken over from another one within the last day, and messages that only the old nodes have are not salvaged yet.",
		"Stop the old nodes, and run `metaq cluster salvage` on each of their data folders; `metaq cluster status` says what may be missing.", 0, 0, Critical},
	{SecondCluster, ofNode, "", "An address that a takeover has given up answers as another cluster. Clients that have the address send to that one.",
		"Stop that node, and keep its data folder. To bring an old node back, use `metaq cluster rejoin` on its original folder.", 0, 0, Critical},
	{ReplicaFailed, ofNode, "", "A replica cannot be opened or has stopped; the node serves its other shards.",
		"Remove the quoted cause; the node then opens or repairs the replica.", 0, 0, Critical},
	{Spooled, ofNode, "messages", "Messages of available topics are only on this node's disk, and no consumer gets them yet.",
		"Connect the node with the others again, and keep its data folder; see `metaq cluster spools`.", 0, 30, Critical},
	{SpoolRefused, ofNode, "messages", "Spooled messages were acknowledged, and have not entered their topic.",
		"Run `metaq cluster spools`: it names the causes, and how to send the refused messages again.", 0, 0, Critical},
	{Certificate, ofNode, "", "The node's TLS certificate ends within 30 days, or has ended. Clients that verify it then cannot connect.",
		"Replace the files of `tls-cert-file` and `tls-key-file`; the node reads them without a restart.", 0, 0, Warning},
	{Expiry, ofApplication, "", "An application, or a topic or group on trial, is about to end.",
		"Keep it with `metaq application renew KIND NAME` or, if it has no owner, `metaq apply KIND NAME --adopt`.", 0, 0, Warning},
	{NewSubscription, ofApplication, "", "Somebody has applied to consume a topic of another owner, or was approved for it within the last hour.",
		"Read it with `metaq application show subscription NAME`; an operator approves, rejects or ends it.", 0, 0, Warning},
	{ReviewPending, ofApplication, "", "An application has not passed the rules, and waits for a reviewer's decision.",
		"Read it in the console or with `metaq approve KIND NAME`, and approve or reject it.", 0, 0, Warning},
	{ApplicationDecided, ofApplication, "", "A reviewer has approved or rejected an application. This is sent once.",
		"Read it with `metaq application show KIND NAME`; if it is rejected, change it and apply again.", 0, 0, Warning},
	{DeclarationExceeded, ofApplication, "percent", "The measured rate, message size or number of members is above what was approved.",
		"Compare them with `metaq application show KIND NAME`; lower the load, or ask for more with `metaq apply KIND NAME`.", 100, 300, Warning},
	{SharedProducerGroup, ofApplication, "", "Clients of different users share a producer group, so one may be asked about the transactions of another.",
		"Give each application a producer group of its own.", 0, 300, Warning},
	{ReceiverFailing, ofReceiver, "", "A receiver accepts no notifications; they wait in the outbox.",
		"Repair it or change its address, and check with `metaq alarm test RECEIVER`.", 0, 300, Warning},
}

// Kinds lists all kinds.
func Kinds() []KindInfo { return slices.Clone(kinds) }

// info returns the description of the kind, or the zero value for an unknown kind.
func (k Kind) info() KindInfo {
	for i := range kinds {
		if kinds[i].Kind == k {
			return kinds[i]
		}
	}
	return KindInfo{}
}

func (k Kind) check() error {
	if k.info().Kind != "" {
		return nil
	}
	var names []string
	for _, known := range kinds {
		names = append(names, string(known.Kind))
	}
	return refusal.New(refusal.InvalidParameter, "%.40q is no kind of alarm: use one of %s", k, strings.Join(names, ", "))
}
