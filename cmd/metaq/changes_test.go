package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/metaqtest"
)

// startThreeShards returns a node of a cluster that does not lead the control shard.
func startThreeShards(t *testing.T) *live {
	c := metaqtest.StartCluster(t, metaqtest.Setting("shards", "3"))
	testcluster.WaitPreferredLeaders(t, c.Addr(), 3)
	if c.Leader("") == c.Nodes()[0] {
		return &live{t: t, server: c.Nodes()[1].Addr()}
	}
	return &live{t: t, server: c.Nodes()[0].Addr()}
}

func (l *live) configOn(topic, shard string) manage.TopicConfig {
	var t manage.Topic
	require.NoError(l.t, l.request("GET /topics/"+topic, &t))
	return t.ConfigOn(shard)
}

func TestNoWayOfChangingATopicLosesPendingMessages(t *testing.T) {
	t.Parallel()
	l := startThreeShards(t)
	classic := l.connectAdmin()
	changes := []struct {
		name, before, shown string
		queues              int32
		retention           string
	}{
		{"fewer-queues", "", "unread messages of group @ on broker-b: 1", 1, ""},
		{"shorter-archive", "--attribute retention.time=forever", "does not keep on broker-b: 1", 2, "1s"},
		{"own-retention", "", "does not keep on broker-b: 1", 2, "1s"},
	}
	ways := map[string]func(topic string, queues int32, retention string) string{
		"command": func(topic string, queues int32, retention string) string {
			return l.fails(fmt.Sprintf("topic update %s --queues %d --attribute retention.time=%s", topic, queues, retention))
		},
		"definitions": func(topic string, queues int32, retention string) string {
			return l.fails("definitions import " + l.saved(fmt.Sprintf("topics: [{name: %s, queues: %d, attributes: {retention.time: %q}}]", topic, queues, retention)))
		},
		"classic": func(topic string, queues int32, retention string) string {
			config := admin.TopicConfig{Broker: "broker-b", ReadQueues: queues, WriteQueues: queues, Perm: admin.PermRead | admin.PermWrite}
			if retention != "" {
				config.Attributes = map[string]string{"retention.time": retention}
			}
			err := classic.PutTopic(t.Context(), topic, config)
			require.ErrorContains(t, err, "`metaq topic update "+topic+" --discard`")
			return err.Error()
		},
	}
	for way := range ways {
		for _, change := range changes {
			shapeCell{live: l, topic: way + "-" + change.name}.run(strings.TrimSpace("topic create @ --queues 2 "+change.before), "group create @", skipAll, sendLast)
		}
	}
	sent := time.Now()
	require.Eventually(t, func() bool { return time.Since(sent) > 1100*time.Millisecond }, time.Minute, 20*time.Millisecond)
	for way, try := range ways {
		for _, change := range changes {
			c := shapeCell{live: l, topic: way + "-" + change.name}
			before := l.configOn(c.topic, "broker-b")
			refusal := try(c.topic, change.queues, change.retention)
			require.Contains(t, refusal, c.fill(change.shown))
			require.Contains(t, refusal, "--discard")
			require.Equal(t, before, l.configOn(c.topic, "broker-b"), c.topic)
		}
	}

	const topic = "definitions-fewer-queues"
	require.Contains(t, l.imports("topics: [{name: "+topic+", queues: 1}]", " --discard")[0], "discards unread messages")
	require.EqualValues(t, 1, l.configOn(topic, "broker-b").ReadQueues)
	require.Contains(t, l.ok("audit topic "+topic), "discard pending")
}

func TestASmallerSizeSaysWhichAwaitedMessagesGo(t *testing.T) {
	t.Parallel()
	l := startLive(t)
	for _, attribute := range []string{"retention.bytes", "retention.queue.bytes"} {
		c := shapeCell{live: l, topic: strings.ReplaceAll(attribute, ".", "-")}
		c.run("topic create @ --queues 1", "group create @", skipAll, "message send -t @ --body x --count 100")
		c.run("topic update @ --attribute " + attribute + "=1MiB")
		lower := c.fill("topic update @ --attribute " + attribute + "=1KiB")
		require.Regexp(t, `does not keep on broker-a: 9\d`, l.fails(lower))
		c.run(skipAll, lower)
	}
}

func TestDefinitionsLeaveTheFieldsThatTheyDoNotName(t *testing.T) {
	t.Parallel()
	l := startThreeShards(t)
	l.ok("topic create ledger --queues 16 --order --attribute retention.time=forever")
	l.ok("topic create uneven --queues 2")
	l.ok("topic update uneven --queues 3 --broker broker-b")
	l.ok("topic delete uneven --broker broker-c --yes")
	before := l.ok("definitions export")
	require.Empty(t, l.imports("topics: [{name: ledger}, {name: uneven}]", ""))
	require.Equal(t, before, l.ok("definitions export"))

	require.Equal(t, []string{`update topic ledger; attributes.tag.policy: default → "strict"; ordered: true → default`},
		l.imports("topics: [{name: ledger, ordered: false, attributes: {tag.policy: strict}}]", ""))
	l.imports("topics: [{name: uneven, writable: false}]", "")
	require.Equal(t, "broker-a:2 broker-b:3 ", shapeCell{live: l, topic: "uneven"}.shape())
	require.False(t, l.configOn("uneven", "broker-b").Writable)
}

func TestARequestForAnotherRateLeavesWhatAnOperatorHasChanged(t *testing.T) {
	t.Parallel()
	l := startLive(t)
	root := l.asAdministrator()
	apply := func(rate, hours int) string {
		return fmt.Sprintf("apply %s orders --purpose orders --queues 2 --rate %d --retention-hours %d%s", approval.Topic, rate, hours, root)
	}
	l.ok(apply(10, 48))
	l.ok("topic update orders --queues 4 --attribute retention.time=365d" + root)
	before := l.ok("definitions export" + root)
	l.ok("apply topic orders --purpose orders --rate 15" + root)
	l.ok(apply(20, 48))
	require.Equal(t, strings.Replace(before, "rate: 10", "rate: 20", 1), l.ok("definitions export"+root))
	l.ok(apply(20, 24))
	require.Contains(t, l.ok("definitions export"+root), "retention.time: 24h")
}

func TestATopicDeduplicatesOnlyOnOneShard(t *testing.T) {
	t.Parallel()
	l := startThreeShards(t)
	l.ok("topic create payments --queues 2")
	const remedy = "`metaq topic resize payments --shards 1`"
	l.says(exitFailed, remedy, "topic update payments --dedup unique-key")
	l.says(exitFailed, remedy, "definitions import --dry-run "+l.saved("topics: [{name: payments, attributes: {dedup: unique-key}}]"))
	l.ok("topic resize payments --shards 1")
	l.ok("topic update payments --dedup unique-key")
	l.says(exitFailed, remedy, "topic update payments --queues 2")
	for i := range 40 {
		require.NoError(t, l.request(fmt.Sprintf(`POST /topics/payments/messages?id=PAYMENT%d "x"`, i/2), nil))
	}
	require.Len(t, l.bodies("payments"), 20)
}

func TestAbortedRecordsThatArePurgedAreNotLost(t *testing.T) {
	t.Parallel()
	data := t.TempDir() // it is removed after the node has stopped
	node := testcluster.NewNode(t)
	node.Start(t.Context(), testcluster.Config{Kafka: true, Settings: map[string]string{
		"data": data, "segment-bytes": "16MiB", "disk-stop-use": "100", "disk-max-use": "100",
	}})
	node.WaitOpen()
	l := &live{t: t, server: node.Addr()}
	shapeCell{live: l, topic: "ledger"}.run("topic create @ --queues 1", "group create @", skipAll)
	conn, err := kafkatest.Dial(node.KafkaAddr())
	require.NoError(t, err)
	defer conn.Close()
	p := kafkatest.Producer{TransactionalID: "job"}
	require.NoError(t, errors.Join(p.Init(conn), p.Send(conn, "ledger", 0, "a", "b"), p.End(conn, false)))
	l.until("topic purge ledger --yes", "deleted") // the shard ends the transaction after the answer
	var progress []admin.QueueProgress
	l.json("group progress ledger", &progress)
	require.Equal(t, []int64{0, 2, 0}, []int64{progress[0].Committed, progress[0].Max, progress[0].Lost})
}
