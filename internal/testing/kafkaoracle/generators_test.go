package kafkaoracle

import "github.com/twmb/franz-go/pkg/kmsg"

// timeout is in milliseconds, and longer than a sequence takes.
const timeout = 300_000

type subject int

const (
	aboutTopics subject = iota
	aboutRecords
	aboutClassicGroups
	aboutConsumerGroups
	aboutOffsets
	aboutCluster
)

var subjects = []subject{aboutTopics, aboutRecords, aboutClassicGroups, aboutConsumerGroups, aboutOffsets}

// A generator makes requests of one kind. make returns nil if no request fits the state of the sequence.
type generator struct {
	key           kmsg.Key
	subject       subject
	weight        int // 1 to 10
	make          func(*player) kmsg.Request
	changesTopics bool
	minVersion    int16
}

var generators = []generator{
	{key: kmsg.CreateTopics, subject: aboutTopics, weight: 6, make: createTopics, changesTopics: true},
	{key: kmsg.CreatePartitions, subject: aboutTopics, weight: 2, make: createPartitions, changesTopics: true},
	{key: kmsg.DeleteTopics, subject: aboutTopics, weight: 1, make: deleteTopics, changesTopics: true},
	{key: kmsg.AlterConfigs, subject: aboutTopics, weight: 2, make: alterConfigs, changesTopics: true},
	{key: kmsg.IncrementalAlterConfigs, subject: aboutTopics, weight: 4, make: incrementalAlterConfigs, changesTopics: true},
	{key: kmsg.DescribeConfigs, subject: aboutTopics, weight: 6, make: describeConfigs},
	{key: kmsg.Metadata, subject: aboutTopics, weight: 4, make: metadata},

	{key: kmsg.InitProducerID, subject: aboutRecords, weight: 2, make: initProducerID},
	{key: kmsg.Produce, subject: aboutRecords, weight: 10, make: produce, minVersion: 3}, // both servers only list the earlier versions
	{key: kmsg.Fetch, subject: aboutRecords, weight: 7, make: fetch},
	{key: kmsg.ListOffsets, subject: aboutRecords, weight: 7, make: listOffsets},
	{key: kmsg.DeleteRecords, subject: aboutRecords, weight: 2, make: deleteRecords},

	{key: kmsg.JoinGroup, subject: aboutClassicGroups, weight: 8, make: joinGroup},
	{key: kmsg.SyncGroup, subject: aboutClassicGroups, weight: 7, make: syncGroup},
	{key: kmsg.Heartbeat, subject: aboutClassicGroups, weight: 4, make: heartbeat},
	{key: kmsg.LeaveGroup, subject: aboutClassicGroups, weight: 2, make: leaveGroup},
	{key: kmsg.DescribeGroups, subject: aboutClassicGroups, weight: 4, make: describeGroups},
	{key: kmsg.ListGroups, subject: aboutClassicGroups, weight: 2, make: listGroups},
	{key: kmsg.DeleteGroups, subject: aboutOffsets, weight: 2, make: deleteGroups},

	{key: kmsg.ConsumerGroupHeartbeat, subject: aboutConsumerGroups, weight: 8, make: consumerGroupHeartbeat},
	{key: kmsg.ConsumerGroupDescribe, subject: aboutConsumerGroups, weight: 3, make: consumerGroupDescribe},

	{key: kmsg.OffsetCommit, subject: aboutOffsets, weight: 10, make: offsetCommit},
	{key: kmsg.OffsetFetch, subject: aboutOffsets, weight: 8, make: offsetFetch},
	{key: kmsg.OffsetDelete, subject: aboutOffsets, weight: 3, make: offsetDelete},

	{key: kmsg.FindCoordinator, subject: aboutCluster, weight: 2, make: findCoordinator},
	{key: kmsg.DescribeCluster, subject: aboutCluster, weight: 1, make: describeCluster},
}
