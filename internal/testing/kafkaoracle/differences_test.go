package kafkaoracle

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write the table of differences into the manual")

// A difference is a kind of response in which MetaQ departs from Kafka on purpose.
type difference struct {
	text, reason string    // for the manual
	cases        []pattern // how the generated sequences meet the difference
	// probe stands in for cases where the sequences do not reach the difference, and fails when MetaQ no longer shows it. A comment
	// names the tests of client libraries that have found it.
	probe func(*peer)
}

// A pattern matches a field that differs.
type pattern struct {
	line     string // a regular expression for the whole of "REQUEST vN PATH: KAFKA'S -> OURS"
	request  string // a regular expression for a part of the request's fields; may be empty
	diverges bool   // the servers may have different states afterwards, so the rest of the sequence is not compared
}

var differences = []difference{
	{
		text: "The defaults of `retention.ms`, `min.compaction.lag.ms`, `max.message.bytes` and `message.timestamp.after.max.ms` [differ](#settings-of-topics), " +
			"and each default has the source `DEFAULT_CONFIG`.",
		reason: "The defaults hold for the topics of all protocols.",
		cases: []pattern{
			{line: `.*\[retention.ms\].Value: 604800000 -> 259200000`},
			{line: `.*\[min.compaction.lag.ms\].Value: 0 -> 900000`},
			{line: `.*\[max.message.bytes\].Value: 1048588 -> 4194304`},
			{line: `.*\[message.timestamp.after.max.ms\].Value: 3600000 -> 9223372036854775807`},
			{line: `.*\[min.insync.replicas\].Source: (3 -> 5|DYNAMIC_DEFAULT_BROKER_CONFIG -> DEFAULT_CONFIG)`},
		},
	},
	{
		text:   "Leader epochs are -1.",
		reason: "MetaQ does not keep the end of each queue for each leader.",
		cases:  []pattern{{line: `(Metadata|ListOffsets) .*LeaderEpoch: 0 -> -1`}},
	},
	{
		text:   "A group with an empty name is refused in all requests.",
		reason: "Every group of MetaQ has a name. Kafka refuses its members too.",
		cases: []pattern{
			{line: `.*ErrorCode: \d+ -> 24`, request: `Group=""|Groups=\[""\]`},
			{line: `ListGroups v\d Groups\[\]: present -> absent`},
			{line: `FindCoordinator .*`, request: `CoordinatorKey=""`},
		},
	},
	{
		text:   "A request with two faults may get the code of the other fault.",
		reason: "Both codes are true, and the request has no effect.",
		cases: []pattern{
			{line: `Produce .*ErrorCode: (3|87|100) -> 21`, request: `Acks=2`},
			{line: `Produce .*ErrorCode: 87 -> 45`},
			{line: `CreateTopics .*ErrorCode: 40 -> 37`},
			{line: `JoinGroup .*ErrorCode: (25 -> 23|23 -> (25|82))`},
			{line: `(Incremental)?AlterConfigs .*ErrorCode: (40|42) -> (3|17|40|42)`},
		},
	},
	{
		text:   "`segment.bytes` may be less than 1 MiB.",
		reason: "Kafka 3 allows that, and the setting has no effect.",
		cases:  []pattern{{line: `.*ErrorCode: 40 -> (0|36)`, request: `\[segment.bytes( again)?\].Value=1 `, diverges: true}},
	},
	{
		text:   "CreateTopics that only validates returns no topic ID.",
		reason: "No topic gets the ID that Kafka returns.",
		cases:  []pattern{{line: `CreateTopics .*TopicID: \[.*\] -> none`, request: `ValidateOnly=true`}},
	},
	{
		text:   "A change of `message.timestamp.type` also applies to earlier records.",
		reason: "Each message has [both times](#timestamps).",
		cases: []pattern{
			{line: `Fetch .*\.Time: (\d+ -> the server's time|the server's time -> \d+)`, request: `after a change of settings`},
			{line: `Produce .*LogAppendTime: \d+ -> the server's time`, request: `after a change of settings`},
			{line: `ListOffsets .*(Offset|Timestamp): .*`, request: `Timestamp=(0|-3|17\d+) .*after a change of settings`},
		},
	},
	{
		text:   "The largest timestamp is that of a record which is not deleted.",
		reason: "Kafka returns an offset before the beginning of the partition.",
		cases:  []pattern{{line: `ListOffsets .*(Offset|Timestamp): .*`, request: `Timestamp=-3 .*after DeleteRecords`}},
	},
	{
		text:   "A fetch may return more records.",
		reason: "Kafka ends a fetch with a segment, which it also begins for a new type of timestamps.",
		cases:  []pattern{{line: `Fetch .*RecordBatches\[\d+\]: absent -> present`, request: `after a change of settings`}},
	},
	{
		text:   "A repeated batch gets an append time only with `LogAppendTime`.",
		reason: "Kafka returns the batch's own timestamp in that field.",
		cases:  []pattern{{line: `Produce .*LogAppendTime: 17\d+ -> -1`}},
	},
	{
		text:   "After a producer's first batch for a partition was refused, its later batches on that connection get `OUT_OF_ORDER_SEQUENCE_NUMBER`.",
		reason: "They would otherwise overtake the first batch.",
		cases:  []pattern{{line: `Produce .*ErrorCode: 0 -> 45`, request: `after a refused batch`, diverges: true}},
	},
	{
		text:   "In a compacted topic, a fetch before the first record gets the first record, also after DeleteRecords.",
		reason: "Compaction moves the beginning of a queue too, and its consumers must not be reset.",
		cases:  []pattern{{line: `Fetch .*ErrorCode: 1 -> 0`, request: `after DeleteRecords`}},
	},
	{
		text:   "A group that reads a topic has the offset 0 in added partitions.",
		reason: "It then misses no record, whatever `auto.offset.reset` says.",
		cases: []pattern{
			{line: `OffsetFetch .*(Partitions\[\d\]: absent -> present|Offset: -1 -> 0)`, request: `after CreatePartitions`},
		},
	},
	{
		text:   "A join that is refused or not finished, or a commit that is refused, creates no group.",
		reason: "A group counts for `max-groups`, and has a retry topic.",
		cases: []pattern{
			{line: `DescribeGroups .*(ErrorCode: 0 -> 69|State: Empty -> Dead)`, request: `after (an unfinished join|a refused commit)`},
			{line: `ListGroups v\d Groups\[.\](: present -> absent|: absent -> present|.GroupType: classic -> consumer)`, request: `after (an unfinished join|a refused commit)`},
			{line: `(OffsetDelete .*ErrorCode: 0 -> 69|OffsetCommit .*ErrorCode: 25 -> (22|69))`, request: `after (an unfinished join|a refused commit)`},
			{line: `ConsumerGroupDescribe .*ErrorCode: 69 -> 0`, request: `after (an unfinished join|a refused commit)`},
			{line: `ConsumerGroupHeartbeat v\d MemberEpoch: 2 -> \d+`, request: `MemberEpoch=0 .*after an unfinished join`, diverges: true},
			{line: `ConsumerGroupHeartbeat v\d ErrorCode: 69 -> 25`, request: `after (an unfinished join|a refused commit)`},
			{line: `(DeleteGroups .*ErrorCode: (0 -> 69|69 -> 0)|(Join|Leave)Group .*ErrorCode: 25 -> 0)`, request: `after (an unfinished join|a refused commit)`, diverges: true},
		},
	},
	{
		text:   "A group without members has the protocol type `consumer`, and its generations begin at 1 again.",
		reason: "The coordinator keeps nothing of an empty classic group. New members have new IDs, so a former member is still refused.",
		cases: []pattern{
			{line: `(Describe|List)Groups .*ProtocolType: "" -> consumer`},
			{line: `JoinGroup v\d Generation: \d+ -> 1`, diverges: true},
		},
	},
	{
		text:   "Members of the consumer protocol send a heartbeat every 3 s, not every 5 s.",
		reason: "Resets and holds then act as soon as with the classic protocol.",
		cases:  []pattern{{line: `ConsumerGroupHeartbeat v\d HeartbeatIntervalMillis: 5000 -> 3000`}},
	},
	{
		text:   "The only member of a group may join again with other assignors.",
		reason: "No other member has to support them.",
		cases:  []pattern{{line: `JoinGroup v\d ErrorCode: 23 -> 0`, request: `MemberID=the member`, diverges: true}},
	},
	{
		text:   "DescribeGroups shows no assignments during a rebalance.",
		reason: "The members may have given up those partitions.",
		cases:  []pattern{{line: `DescribeGroups .*MemberAssignment: ".+" -> ""`}},
	},
	{
		text:   "A classic member may have a session timeout from 1 s, not from 6 s.",
		reason: "Kafka's minimum is the default of a setting. MetaQ has no such setting, so it accepts the clients of a Kafka with a lower minimum too.",
		probe:  acceptsShortSession, // kafka-go: TestConn, "join group with an invalid refreshTimeout"
	},
	{
		text:   "A Metadata request that creates a topic returns its partitions, also right after the topic was deleted.",
		reason: "The topic is ready by then. Kafka returns an error first, and the client has to ask again.",
		probe:  describesCreatedTopic, // kafka-go: TestConn, "delete topics" and "delete topics with an invalid topic"
	},
	{
		text: "There is no topic `__consumer_offsets`.",
		reason: "Offsets are stored in the shards of their partitions, and OffsetFetch returns them. " +
			"An empty topic would hide all groups from a lag monitor that reads it.",
		probe: lacksOffsetsTopic, // franz-go: TestConsumeRegex, Test848RegexBrokerResolves
	},
	{
		text:   "A fetch returns uncompressed batches, however the producer has compressed them.",
		reason: "Each record is stored as a message that the clients of all protocols can read.",
		probe:  fetchesUncompressed, // franz-go: TestPooling, TestConsumeMaxDecompressBatchBytes
	},
	{
		text:   "A topic's `max.message.bytes` does not raise the server's limit, `max-message-bytes`.",
		reason: "That limit holds for all protocols, and only the operator can raise it.",
		probe:  keepsServerLimit, // franz-go: TestIssueFetchLargerThanBrokerMaxReadBytes
	},
	{
		text:   "ACLs, SCRAM credentials and quotas [cannot be changed](#refused-requests). ACLs are shown only while rules are checked.",
		reason: "They are views of MetaQ's rules, keys and limits, which hold for all protocols and have [other semantics](#tools).",
		// kafka-go: TestClientCreateACLs, TestClientDescribeACLs, TestClientDeleteACLs, TestAlterUserScramCredentials,
		// TestDescribeUserScramCredentials, TestClientAlterClientQuotas
		probe: refusesChangesOfAccess,
	},
	{
		text:   "The SASL mechanism OAUTHBEARER is refused.",
		reason: "Clients of all protocols [sign in](#signing-in) with an access key or a certificate.",
		probe:  refusesOAuth, // franz-go: TestOAuthAuth
	},
	{
		text:   "The end of a transaction takes no offset, and a fetch has no aborted records, also with `read_uncommitted`. From version 11 on, a marker ends a trailing gap.",
		reason: "The server [hides aborted records](#transactions) from the consumers of all protocols.",
		cases:  []pattern{{line: `(Produce .*BaseOffset|DescribeProducers .*CurrentTxnStartOffset): \d+ -> \d+`, request: `with transactions`}},
	},
	{
		text:   "An InitProducerId that aborts a transaction waits for that, and raises the epoch once.",
		reason: "Kafka answers `CONCURRENT_TRANSACTIONS`, and raises the epoch again for the repeated request.",
		cases:  []pattern{{line: `(InitProducerID|EndTxn|DescribeTransactions) .*ProducerEpoch: \d+ -> \d+`, request: `with transactions`}},
	},
	{
		text:   "An open transaction takes batches for all partitions of the shards that it has, and offsets of any group. DescribeTransactions lists the partitions with records.",
		reason: "The coordinator keeps only shards, and each shard ends all that a transaction has stored there. So no record stays undecided.",
		cases: []pattern{
			{line: `(Produce|TxnOffsetCommit) .*ErrorCode: (48|120) -> (0|22|25)`, request: `with transactions`, diverges: true},
			{line: `DescribeTransactions .*Topics\[.*`},
		},
	},
	{
		text:   "The version of a request alone decides between `TRANSACTION_ABORTABLE` and `INVALID_TXN_STATE`.",
		reason: "Kafka now and then gives one code in place of the other.",
		cases: []pattern{
			{line: `(Produce v([3-9]|10)|TxnOffsetCommit v[0-3]) .*ErrorCode: 120 -> 48`},
			{line: `(Produce v11|TxnOffsetCommit v4) .*ErrorCode: 48 -> 120`},
		},
	},
	{
		text:   "A repeated commit succeeds, also when its transactional ID has a newer transaction or producer.",
		reason: "The repeat has no effect, and a refusal would say that nothing was committed.",
		cases:  []pattern{{line: `EndTxn v\d ErrorCode: (47|90) -> 0`, request: `Commit=true .*after a commit`, diverges: true}},
	},
	{
		text:   "An InitProducerId with the epoch of the last transaction only returns the current epoch.",
		reason: "Kafka also changes the state of the transactional ID to `Empty`.",
		cases:  []pattern{{line: `DescribeTransactions .*(State: Empty -> Complete\w+|StartTimestamp: -1 -> the server's time)`}},
	},
	{
		text:   "An InitProducerId with an old epoch is refused, and has no effect.",
		reason: "Kafka refuses it too, but first aborts the transaction of the current producer.",
		cases: []pattern{
			{line: `.*(ErrorCode: ((47|90) -> \d+|0 -> 88)|State: CompleteAbort -> Ongoing|IsHeld: false -> true)`, request: `after a fenced InitProducerId`, diverges: true},
			{line: `(ListTransactions .*: (present -> absent|absent -> present)|DescribeProducers .*: -1 -> \d+)`, request: `after a fenced InitProducerId`, diverges: true},
		},
	},
	{
		text:   "A batch or an offset with the wrong transactional ID is refused, also if its producer has an open transaction there.",
		reason: "The ID decides whose transaction it is. Kafka then goes by the producer ID alone.",
		cases:  []pattern{{line: `(Produce|TxnOffsetCommit) .*ErrorCode: (0|22|25) -> 49`, request: `Transaction(al)?ID=unknown`, diverges: true}},
	},
	{
		text:   "DescribeProducers shows the epoch, the sequence number and the store time of a producer's last batch, and no epoch of the coordinator.",
		reason: "No marker changes them.",
		cases:  []pattern{{line: `DescribeProducers .*ActiveProducers\[\](\.(CoordinatorEpoch|LastSequence|ProducerEpoch): .*|: present -> absent)`}},
	},
	{
		text:   "Share groups are refused.",
		reason: "MetaQ does not implement them. Its other protocols have consumers that acknowledge single messages.",
		probe:  lacksShareGroups, // franz-go skips TestShareGroup* and TestConsumeRegexShareSkipsInternal
	},
}

var compiled = map[string]*regexp.Regexp{}

func matches(expression, text string) bool {
	if compiled[expression] == nil {
		compiled[expression] = regexp.MustCompile(expression)
	}
	return compiled[expression].MatchString(text)
}

// knownDifference returns nil for a line without a row.
func knownDifference(line, request string) (_ *difference, diverges bool) {
	for i, d := range differences {
		if j := slices.IndexFunc(d.cases, func(p pattern) bool { return matches("^(?:"+p.line+")$", line) && matches(p.request, request) }); j >= 0 {
			return &differences[i], d.cases[j].diverges
		}
	}
	return nil, false
}

func TestTheManualListsTheDifferences(t *testing.T) {
	const page, head = "../../../docs/reference/kafka.md", "| Difference | Reason |\n| --- | --- |\n"
	var rows strings.Builder
	for _, d := range differences {
		fmt.Fprintf(&rows, "| %s | %s |\n", d.text, d.reason)
	}
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	before, rest, found := strings.Cut(string(text), head)
	require.True(t, found)
	listed := regexp.MustCompile(`^(\|.*\n)*`).FindString(rest)
	if *update {
		require.NoError(t, os.WriteFile(page, []byte(before+head+rows.String()+rest[len(listed):]), 0o644))
		return
	}
	require.Equal(t, rows.String(), listed, "run this test with -update")
}
