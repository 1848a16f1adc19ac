package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// What MetaQ does not do, or does in another way.
var (
	errChangeRules = unsupported("MetaQ's rules cannot be changed as ACLs: use `metaq access rule set` and `metaq access rule delete`")
	errChangeKeys  = unsupported("MetaQ's keys cannot be changed as credentials of SCRAM: " +
		"use `metaq access key create` and `metaq access key revoke`")
	errChangeQuotas = unsupported("MetaQ's rate limits cannot be changed as quotas: use `metaq limit set user`")
	errMoveFolder   = unsupported("a node of MetaQ keeps all its partitions in one folder, which is the setting data")
	errReassignment = unsupported("MetaQ moves whole shards, not partitions: use `metaq cluster rebalance` or `metaq cluster replace`")
	errElection     = unsupported("MetaQ elects the leaders of whole shards: use `metaq cluster rebalance` or `metaq cluster move-leader`")
	errUnclean      = unsupported("MetaQ elects no leader that may lack messages by itself: see `metaq cluster recover`")
	errQuorum       = unsupported("MetaQ has a quorum for each shard and no KRaft controllers: " +
		"use `metaq cluster status`, `metaq cluster add` and `metaq cluster remove`")
	errFeatures     = unsupported("MetaQ's feature levels cannot be changed: a cluster can use a feature once all its nodes are upgraded")
	errMarkers      = unsupported("MetaQ aborts only whole transactions: use `metaq txn kafka abort`, or forceTerminateTransaction")
	errLeaderEpochs = unsupported("MetaQ reports no leader epochs: use ListOffsets for the end of a partition")
	errTelemetry    = unsupported("MetaQ does not collect the metrics of clients: set enable.metrics.push=false")
	errTopicPages   = unsupported("MetaQ describes topics only by the request Metadata")
	errStreamsGroup = unsupported("MetaQ does not have the group protocol of Kafka Streams: set group.protocol=classic")

	errDelegationTokens = refuse(code.DelegationTokenAuthDisabled, "MetaQ has no delegation tokens: use `metaq access key create`")
)

func unsupported(text string) error { return refuse(code.UnsupportedVersion, "%s", text) }

// unlisted has the requests that are refused, and that ApiVersions leaves out. Clients would otherwise use the feature: franz-go would
// expect leader epochs, several would push metrics, and Java would describe topics without Metadata. Some clients send these anyway.
var unlisted = map[kmsg.Key]error{
	kmsg.OffsetForLeaderEpoch:      errLeaderEpochs,
	kmsg.DescribeTopicPartitions:   errTopicPages,
	kmsg.GetTelemetrySubscriptions: errTelemetry,
	kmsg.PushTelemetry:             errTelemetry,

	kmsg.ShareGroupDescribe:         errShareGroups,
	kmsg.ShareFetch:                 errShareGroups,
	kmsg.ShareAcknowledge:           errShareGroups,
	kmsg.InitializeShareGroupState:  errShareGroups,
	kmsg.ReadShareGroupState:        errShareGroups,
	kmsg.WriteShareGroupState:       errShareGroups,
	kmsg.DeleteShareGroupState:      errShareGroups,
	kmsg.ReadShareGroupStateSummary: errShareGroups,
	kmsg.DescribeShareGroupOffsets:  errShareGroups,
	kmsg.AlterShareGroupOffsets:     errShareGroups,
	kmsg.DeleteShareGroupOffsets:    errShareGroups,

	kmsg.StreamsGroupHeartbeat:                 errStreamsGroup,
	kmsg.StreamsGroupDescribe:                  errStreamsGroup,
	kmsg.StreamsGroupTopologyDescriptionUpdate: errStreamsGroup,
}
