//go:build kafka

package kafka_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/internal/tools/mirrorcheck"
)

const (
	ordersTopic, stockTopic = "shop.orders", "shop.stock"
	// The first group reads to the end before each switch, and the second stops early.
	promptGroup, lateGroup = "billing", "audit.trail"
	orderPartitions        = 3
	stockKeys              = 10
	// movePatience covers the start of MirrorMaker and several of its periods.
	movePatience = 5 * time.Minute
)

// A move follows the runbook with the applications of a shop.
type move struct {
	*testing.T
	runbook string
	sides   map[string]*server // by their names in the runbook

	sent  int                    // the orders are numbered from 0
	stock map[string]string      // the last value of each key that has one
	reads map[string]map[int]int // how often each group has read each order
}

func TestMoveInAndBack(t *testing.T) {
	longOnly(t)
	kafka, metaq := startKafka(t), startMetaQ(t, 3, nil)
	m := &move{
		T: t, runbook: string(must(os.ReadFile("../../docs/reference/moving-kafka.md"))),
		sides: map[string]*server{"kafka": kafka, "metaq": metaq},
		stock: map[string]string{}, reads: map[string]map[int]int{promptGroup: {}, lateGroup: {}},
	}
	m.openShop(kafka)
	_, err := m.command("cluster config", "--server", metaq.nodes[0].Ready.Addresses["nameserver"])
	require.NoError(t, err)
	m.checkUnfit(kafka)
	m.follow("kafka", "metaq")

	deleted, err := kafka.admin.DeleteTopics(t.Context(), ordersTopic, stockTopic)
	require.NoError(t, errors.Join(err, deleted.Error()))
	m.follow("metaq", "kafka")

	m.sell(kafka, 30)
	m.consume(kafka, promptGroup, m.sent)
	m.consume(kafka, lateGroup, m.sent)
	for order := range m.sent {
		require.Equal(t, 1, m.reads[promptGroup][order], "how often %s has read the order %d", promptGroup, order)
		require.Positive(t, m.reads[lateGroup][order], "%s has skipped the order %d", lateGroup, order)
	}
}

// follow takes the steps of the runbook in one direction.
func (m *move) follow(from, to string) {
	source, target := m.sides[from], m.sides[to]
	sides := fmt.Sprintf(" --from %s:9092 --to %s:9092", from, to)
	m.await(nil, func() error { _, err := m.compare("check" + sides); return err })
	m.sell(source, 300)
	m.consume(source, promptGroup, m.sent-100)
	m.consume(source, lateGroup, m.sent-200)

	topics := must(source.admin.ListTopics(m.Context())).Names()
	mirror := m.startMirror(from + "->" + to)
	first := int64(-1)
	m.await(mirror, func() error { // the shop sells until the mirror has followed it for a while
		m.sell(source, 50)
		copied, err := endsOf(m.Context(), target, ordersTopic)
		if err == nil && copied > 0 && first < 0 {
			first = int64(m.sent)
		}
		if err == nil && (first < 0 || copied < first+100) {
			err = fmt.Errorf("%d of %d orders are copied", copied, m.sent)
		}
		return err
	})

	m.consume(source, promptGroup, m.sent)
	m.await(mirror, func() error {
		report, err := m.compare("verify" + sides)
		if err == nil && slices.ContainsFunc(report.Findings, func(f mirrorcheck.Finding) bool { return f.Name == promptGroup }) {
			err = fmt.Errorf("the offsets are not exact yet: %v", report.Findings)
		}
		return err
	})
	report, err := m.compare("verify"+sides, "--full")
	require.NoError(m, err)
	require.Equal(m, 2, report.Groups)
	m.Logf("from %s to %s with %d orders: %+v", from, to, m.sent, report)
	mirror.Kill()
	require.Equal(m, topics, must(source.admin.ListTopics(m.Context())).Names(), "the mirror creates nothing on the source")
	m.requireRecords(target)
}

// command runs the runbook's line that begins with some words.
func (m *move) command(words string, more ...string) (stdout []byte, _ error) {
	line := regexp.MustCompile(`(?m)^ *metaq (` + regexp.QuoteMeta(words) + `(?: \S+=\S+)*)$`).FindStringSubmatch(m.runbook)
	require.NotNil(m, line, "the runbook has no metaq %s", words)
	cmd := localcluster.Command(m.Context(), os.Getenv("METAQ_BIN"), append(strings.Fields(m.withAddresses(line[1])), more...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("metaq %s: %w\n%s%s", words, err, stdout, &stderr)
	}
	return stdout, err
}

func (m *move) withAddresses(text string) string {
	return strings.NewReplacer("kafka:9092", m.sides["kafka"].brokers, "metaq:9092", m.sides["metaq"].brokers).Replace(text)
}

func (m *move) compare(words string, more ...string) (report mirrorcheck.Report, _ error) {
	stdout, err := m.command("import kafka "+words, append(more, "--output", "json")...)
	return report, errors.Join(err, json.Unmarshal(stdout, &report))
}

func (m *move) startMirror(direction string) *localcluster.Process {
	blocks := regexp.MustCompile("(?s)```properties\n(.*?)```").FindAllStringSubmatch(m.runbook, -1)
	i := slices.IndexFunc(blocks, func(block []string) bool { return strings.HasPrefix(block[1], direction) })
	require.Positive(m, i, "the runbook has no block for %s", direction)
	const quickStart = "kafka.plugin.discovery = service_load\nmetaq.plugin.discovery = service_load\n" // spares the search of all jars
	line := java("mirror", "org.apache.kafka.connect.mirror.MirrorMaker", writeFile(m.T, m.withAddresses(blocks[0][1])+blocks[i][1]+quickStart))
	cmd := localcluster.Command(context.Background(), line[0], line[1:]...)
	p, err := localcluster.StartProcess(cmd, filepath.Join(m.TempDir(), "log"))
	require.NoError(m, err)
	m.Cleanup(func() {
		p.Kill()
		showLog(m.T, "the mirror "+direction, p.Log())
	})
	return p
}

// await repeats try at a pace that suits the start of a process. The mirror may be nil.
func (m *move) await(mirror *localcluster.Process, try func() error) {
	m.Helper()
	for tick, began := time.Tick(2*time.Second), time.Now(); ; <-tick {
		err := try()
		if err == nil {
			return
		}
		if mirror != nil {
			require.NoError(m, mirror.CheckRunning())
		}
		require.Less(m, time.Since(began), movePatience, "%v", err)
	}
}

// openShop creates the topics and groups. An aborted transaction makes the offsets of the sides differ.
func (m *move) openShop(s *server) {
	must(s.admin.CreateTopic(m.Context(), orderPartitions, -1, map[string]*string{"retention.ms": new("2592000000")}, ordersTopic))
	must(s.admin.CreateTopic(m.Context(), 2, -1, map[string]*string{
		"cleanup.policy": new("compact"), "min.compaction.lag.ms": new("1000"), "max.compaction.lag.ms": new("1000"),
	}, stockTopic))
	m.sell(s, orderPartitions)
	var start kadm.Offsets
	for p := range int32(orderPartitions) {
		start.AddOffset(ordersTopic, p, 0, -1)
	}
	for group := range m.reads {
		eventually(m.T, func(ctx context.Context) error { return s.admin.CommitAllOffsets(ctx, group, start) })
	}
	c := must(kgo.NewClient(kgo.SeedBrokers(s.brokers), kgo.TransactionalID("checkout"), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer c.Close()
	require.NoError(m, c.BeginTransaction())
	for p := range int32(orderPartitions) {
		require.NoError(m, c.ProduceSync(m.Context(), &kgo.Record{Topic: ordersTopic, Partition: p, Value: []byte("aborted")}).FirstErr())
	}
	require.NoError(m, c.EndTransaction(m.Context(), kgo.TryAbort))
}

// checkUnfit has check find what only Apache Kafka can have.
func (m *move) checkUnfit(s *server) {
	long := strings.Repeat("long", 40)
	must(s.admin.CreateTopic(m.Context(), 1, -1, nil, long))
	var start kadm.Offsets
	start.AddOffset(ordersTopic, 0, 0, -1)
	require.NoError(m, s.admin.CommitAllOffsets(m.Context(), long, start))
	m.await(nil, func() error {
		report, err := m.compare("check --from kafka:9092 --to metaq:9092")
		var found []string
		for _, f := range report.Findings {
			found = append(found, fmt.Sprint(f.Level, " ", f.Kind, " ", f.Name))
		}
		for _, want := range []string{"problem topic " + long, "problem group " + long} {
			if err == nil || !slices.Contains(found, want) {
				return errors.Join(fmt.Errorf("check finds %q, and no %q", found, want), err)
			}
		}
		require.NotContains(m, found, "note transaction checkout", "the target has transactions")
		return nil
	})
	must(s.admin.DeleteTopic(m.Context(), long))
	must(s.admin.DeleteGroup(m.Context(), long))
}

// sell sends orders, and for each a change of the stock.
func (m *move) sell(s *server, orders int) {
	var records []*kgo.Record
	for range orders {
		number, item := strconv.Itoa(m.sent), m.sent%stockKeys
		change := &kgo.Record{Topic: stockTopic, Partition: int32(item % 2), Key: fmt.Append(nil, "item-", item), Value: []byte(number)}
		m.stock[string(change.Key)] = number
		if m.sent%7 == 0 {
			change.Value = nil
			delete(m.stock, string(change.Key))
		}
		headers := []kgo.RecordHeader{{Key: "trace", Value: []byte{0, byte(m.sent)}}, {Key: "none"}}
		order := &kgo.Record{Topic: ordersTopic, Partition: int32(m.sent % orderPartitions), Value: []byte(number), Headers: headers}
		records = append(records, change, order)
		m.sent++
	}
	c := must(kgo.NewClient(kgo.SeedBrokers(strings.Split(s.brokers, ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer c.Close()
	ctx, cancel := context.WithTimeout(m.Context(), patience)
	defer cancel()
	require.NoError(m, c.ProduceSync(ctx, records...).FirstErr())
}

// consume reads until the group knows so many orders. Without an offset it would begin at the end, and so skip some.
func (m *move) consume(s *server, group string, orders int) {
	c := must(kgo.NewClient(kgo.SeedBrokers(strings.Split(s.brokers, ",")...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(ordersTopic),
		kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())))
	defer c.Close()
	ctx, cancel := context.WithTimeout(m.Context(), patience)
	defer cancel()
	for reads := m.reads[group]; len(reads) < orders; {
		fetches := c.PollRecords(ctx, orders-len(reads))
		require.NoError(m, fetches.Err(), "%s has read %d of %d orders", group, len(reads), orders)
		for _, r := range fetches.Records() {
			reads[must(strconv.Atoi(string(r.Value)))]++
		}
		require.NoError(m, c.CommitRecords(ctx, fetches.Records()...))
	}
}

// endsOf adds up the end offsets of a topic.
func endsOf(ctx context.Context, s *server, topic string) (sum int64, _ error) {
	ends, err := s.admin.ListEndOffsets(ctx, topic)
	ends.Each(func(o kadm.ListedOffset) { sum += o.Offset })
	return sum, errors.Join(err, ends.Error())
}

// readAll returns the records of a topic whose partitions all end with a record.
func (m *move) readAll(s *server, topic string) (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(m.Context(), patience)
	defer cancel()
	ends := must(s.admin.ListEndOffsets(ctx, topic))[topic]
	c := must(kgo.NewClient(kgo.SeedBrokers(strings.Split(s.brokers, ",")...), kgo.ConsumeTopics(topic)))
	defer c.Close()
	for len(ends) > 0 {
		fetches := c.PollFetches(ctx)
		require.NoError(m, fetches.Err())
		for _, r := range fetches.Records() {
			records = append(records, r)
			if r.Offset+1 == ends[r.Partition].Offset {
				delete(ends, r.Partition)
			}
		}
	}
	return records
}

// requireRecords does not rely on the command under test.
func (m *move) requireRecords(s *server) {
	orders := m.readAll(s, ordersTopic)
	require.Len(m, orders, m.sent)
	for _, r := range orders {
		require.Equal(m, fmt.Sprint(r.Offset*orderPartitions+int64(r.Partition)), string(r.Value))
	}
	m.await(nil, func() error {
		changes, stock := m.readAll(s, stockTopic), map[string]string{}
		for _, r := range changes {
			stock[string(r.Key)] = string(r.Value)
		}
		maps.DeleteFunc(stock, func(_, value string) bool { return value == "" })
		require.Equal(m, m.stock, stock)
		if copied := must(endsOf(m.Context(), s, stockTopic)); int64(len(changes)) == copied {
			return fmt.Errorf("none of the %d changes of the stock is compacted", copied)
		}
		return nil
	})
}
