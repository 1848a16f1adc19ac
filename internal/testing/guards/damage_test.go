package guards

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// garbage is what the disk makes of some bytes. It is more than a checksum can correct.
const garbage = "987654"

// damage overwrites the bytes at a distance from each occurrence of a text near the beginning of a log, and returns the number of those.
func damage(t *testing.T, logDir, text string, distance int) (n int) {
	f, err := os.OpenFile(logDir+"/00000000000000000000.log", os.O_RDWR, 0)
	require.NoError(t, err)
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, 1<<20))
	require.NoError(t, err)
	for at := bytes.Index(b, []byte(text)); at >= 0; at = bytes.Index(b, []byte(text)) {
		_, err = f.WriteAt([]byte(garbage), int64(at+distance))
		require.NoError(t, err)
		b[at], n = 0, n+1
	}
	return n
}

// logDirs returns the folder of each node's log of the shard, the leader's first.
func (w *cluster) logDirs() (dirs []string, nodes testcluster.Cluster) {
	for i, s := range w.servers {
		at := len(dirs)
		if s.Leader(shard).Here {
			at = 0
		}
		dirs, nodes = slices.Insert(dirs, at, fmt.Sprintf("%s/%d/%s/log", w.dir, i, shard)), slices.Insert(nodes, at, w.nodes[i])
	}
	return dirs, nodes
}

// displaceRing sends so much that the shard has to read all earlier messages from its files.
func (w *cluster) displaceRing() {
	for range 17 {
		_, err := (&cell{cluster: w}).call(root, protocol.ReqSendMessage, sendHeader(protocol.ReqSendMessage, carrier, nil), make([]byte, 1<<20))
		require.NoError(w.t, err)
	}
}

func TestEachWayGetsAMessageIntactThatTheLeaderHasDamaged(t *testing.T) {
	for play := true; play; {
		w := startCluster(t)
		cells, err := w.cellsOf(byKey)
		require.NoError(t, err)
		w.settle()
		cells = slices.DeleteFunc(cells, func(c *cell) bool { return c.way.traits&(delivers|shows|settles|moves|copies) == 0 })
		each(cells, func(c *cell) { c.way.prepare(c) })
		w.displaceRing()
		dirs, _ := w.logDirs()
		var faults []string
		damaged := 0
		for _, c := range cells { // one at a time, so that the way itself finds the damage
			damaged += min(damage(t, dirs[0], c.body(), 4), 1)
			c.act()
			if c.way.entry == classicEntry(protocol.ReqPullQueues) { // it leaves out the queues that need the disk, and its client asks again
				c.eventually("the message", func() bool { c.act(); return c.answer != "" })
			}
			if fault := c.judge(byKey); fault != "" || strings.Contains(c.answer, "the "+garbage) {
				faults = append(faults, fmt.Sprintf("%v: %s %q", c.way, fault, c.answer))
			}
		}
		if play = w.currentTerms() != w.terms; play { // as in playAll
			w.stop()
			continue
		}
		require.Empty(t, faults)
		require.Greater(t, damaged, len(cells)/2)
		require.NoError(t, w.nodes.AtLeader(shard, func(ctx context.Context, l testcluster.Leader) error {
			require.Greater(t, l.Shard().Log().Health().Repairs, int64(20), "by the readers")
			lost, err := l.Shard().CheckNow(ctx)
			require.Empty(t, lost)
			return err
		}))
		report, err := commitlog.Verify(dirs[0], nil, nil)
		require.NoError(t, err)
		require.Empty(t, report.Problems)
	}
}

func TestAClusterSkipsOnlyTheMessagesThatNoReplicaHas(t *testing.T) {
	w := startCluster(t)
	cells, err := w.cellsOf(byKey)
	require.NoError(t, err)
	c := cells[0]
	var sent []string
	for i := range 6 {
		sent = append(sent, fmt.Sprintf("order %d of 000100", i))
		_, err := c.call(root, protocol.ReqSendMessage, sendHeader(protocol.ReqSendMessage, c.name, nil), []byte(sent[i]))
		require.NoError(t, err)
	}
	w.displaceRing()
	dirs, nodes := w.logDirs()
	pull := func(offset int64) (records string, err error) { // from whoever leads now
		testcluster.Until(t, func() error {
			return w.nodes.AtLeader(shard, func(_ context.Context, l testcluster.Leader) error {
				w.classic = l.Server.Addresses()["shard-"+shard]
				return nil
			})
		})
		return c.pull(root, protocol.ReqPullMessage, c.name, 0, offset, nil)
	}

	// The only intact copy is out of reach.
	w.nodes.Isolate(nodes[2])
	require.Equal(t, 2, damage(t, dirs[0], sent[0], 11)+damage(t, dirs[1], sent[0], 11))
	testcluster.Until(t, func() error {
		records, err := pull(0)
		require.Empty(t, records)
		if err == nil || !strings.Contains(err.Error(), "waits for its repair") {
			return fmt.Errorf("the pull does not say why it fails: %w", err)
		}
		if now, _ := w.logDirs(); now[0] != dirs[1] {
			return errors.New("the lead was not handed over")
		}
		return nil
	})
	w.nodes.Heal(nodes[2])
	expect := func(offset int64, want ...string) {
		testcluster.Until(t, func() error {
			records, err := pull(offset)
			require.NotContains(t, records, garbage)
			if slices.ContainsFunc(want, func(body string) bool { return !strings.Contains(records, body) }) {
				return fmt.Errorf("%q lacks one of %q: %w", records, want, err)
			}
			return nil
		})
	}
	expect(0, sent[0], sent[1])
	for _, dir := range dirs {
		testcluster.Until(t, func() error {
			if report, err := commitlog.Verify(dir, nil, nil); err != nil || report.Count > 0 {
				return fmt.Errorf("%v: %w", report.Problems, err)
			}
			return nil
		})
	}

	// No copy is intact.
	for _, dir := range dirs {
		require.Equal(t, 1, damage(t, dir, sent[3], 11))
	}
	expect(3, sent[4])
	expect(2, sent[2])
	c.must(c.commit(root))
	require.NoError(t, c.broken)
	awaitLost(t, w.api(root), c.name, 1)
}

func awaitLost(t *testing.T, api *apiclient.Client, group string, want int64) {
	testcluster.Until(t, func() error {
		var g manage.GroupSummary
		if err := api.Do(t.Context(), "GET", "/groups/"+group, nil, &g); err != nil || g.Lost != want {
			return fmt.Errorf("group %s has lost %d messages, not %d: %w", group, g.Lost, want, err)
		}
		return nil
	})
}

func TestASingleServerDeliversNoDamagedMessageAndCountsIt(t *testing.T) {
	dir := t.TempDir() // first, so that it outlives the node
	node := testcluster.NewNode(t)
	node.Start(context.Background(), testcluster.Config{Kafka: true, AMQP: true, Settings: map[string]string{
		"data": dir, "durability": "async", "segment-bytes": "64MiB", "ring-bytes": "4MiB", "max-message-bytes": "256KiB",
	}})
	node.WaitOpen()
	s := &single{t: t, api: &apiclient.Client{Address: node.Addr(), Timeout: patience}}
	var err error
	s.amqp, err = amqptest.Dial(node.AMQPAddr(), amqptest.Options{})
	require.NoError(t, err)
	defer s.amqp.Close()
	s.kafka, err = kafkatest.Dial(node.KafkaAddr())
	require.NoError(t, err)
	defer s.kafka.Close()

	parts := map[string]int{"header": -12, "body": 0, "properties": 60} // by their distance from the body
	readers := []func(topic string) []string{s.fetch, s.receive, s.get}
	bodyOf := func(topic string, i int) string { return fmt.Sprintf("%-20s%d", topic, i) }
	topics := map[string]int{}
	for part := range parts {
		for first := range readers {
			topic := fmt.Sprint(part, "-", first)
			topics[topic] = first
			_, err := amqptest.Call[*wire.QueueDeclareOK](s.amqp, 1, durable(topic))
			require.NoError(t, err)
			for i := range 3 {
				s.send(topic, bodyOf(topic, i))
			}
		}
	}
	for range 22 {
		s.send("filler", strings.Repeat("x", 200<<10))
	}
	for topic, first := range topics {
		part, _, _ := strings.Cut(topic, "-")
		require.Equal(t, 1, damage(t, dir+"/"+controlShard+"/log", bodyOf(topic, 1), parts[part]))
		for i := range readers {
			require.Equal(t, []string{bodyOf(topic, 0), bodyOf(topic, 2)}, readers[(first+i)%len(readers)](topic), "reader %d of %s", (first+i)%len(readers), topic)
		}
	}
	for topic := range topics {
		awaitLost(t, s.api, "kafka-"+topic, 1)
		awaitLost(t, s.api, "http-"+topic, 1)
	}
}

// single has the clients of a single server.
type single struct {
	t     *testing.T
	api   *apiclient.Client
	amqp  *amqptest.Conn
	kafka *kafkatest.Conn
}

func (s *single) send(topic, body string) {
	messages := []fields{{"body": body, "properties": fields{"note": strings.Repeat("n", 100)}}}
	require.NoError(s.t, s.api.Do(s.t.Context(), "POST", "/topics/"+topic+"/batch", fields{"messages": messages}, nil))
}

// fetch reads the three offsets of a topic with Kafka's protocol, and commits them.
func (s *single) fetch(topic string) (bodies []string) {
	for offset := int64(0); offset < 3; {
		answer, err := kafkatest.Do[*kmsg.FetchResponse](s.kafka, kafkatest.Fetch(topic, 0, offset))
		require.NoError(s.t, err)
		require.Zero(s.t, answer.Topics[0].Partitions[0].ErrorCode)
		records, next, err := kafkatest.Parse(answer.Topics[0].Partitions[0].RecordBatches)
		require.NoError(s.t, err)
		for _, r := range records {
			bodies = append(bodies, string(r.Value))
		}
		offset = max(offset, next)
	}
	answer, err := kafkatest.Do[*kmsg.OffsetCommitResponse](s.kafka, &kmsg.OffsetCommitRequest{
		Group: "kafka-" + topic, Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 3}}}},
	})
	require.NoError(s.t, err)
	require.Zero(s.t, answer.Topics[0].Partitions[0].ErrorCode)
	return bodies
}

// receive takes two messages over HTTP, and acknowledges them. A damaged message that was leased with them counts when its lease ends.
func (s *single) receive(topic string) (bodies []string) {
	for query := "?group=http-" + topic; len(bodies) < 2; {
		var got manage.Page[struct {
			browse.Message
			Receipt string
		}]
		require.NoError(s.t, s.api.Do(s.t.Context(), "POST", "/topics/"+topic+"/receive"+query+"&max=32&invisible=5s", nil, &got))
		for _, m := range got.Items {
			bodies = append(bodies, m.Body)
			require.NoError(s.t, s.api.Do(s.t.Context(), "POST", "/topics/"+topic+"/ack"+query, fields{"receipts": []string{m.Receipt}}, nil))
		}
	}
	return bodies
}

// get takes two messages from the topic's queue with AMQP.
func (s *single) get(topic string) (bodies []string) {
	for len(bodies) < 2 {
		require.NoError(s.t, s.amqp.Send(1, &wire.BasicGet{Queue: topic, NoAck: true}))
		m, err := s.amqp.Next(1, wire.IDBasicGetOK, wire.IDBasicGetEmpty)
		require.NoError(s.t, err)
		if len(m.Body) > 0 {
			bodies = append(bodies, string(m.Body))
		}
	}
	return bodies
}
