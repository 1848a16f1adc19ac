//go:build kafka

package kafka_test

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// wave is how many records a step writes to each partition.
const wave = 50

// These are features that only a part of a scenario needs.
const (
	nullHeader = "writing a null header"
	nullRecord = "writing a record with a null key and a null value"
	txnOffsets = "committing offsets in a transaction from outside the group"
)

// consumerProtocol begins the names of the scenarios with the group protocol of KIP-848. A client that lacks it has none of them.
const consumerProtocol = "consumer-protocol"

// The settings of a member for each protocol and assignor.
var (
	eager       = []string{"partition.assignment.strategy=range"}
	cooperative = []string{"partition.assignment.strategy=cooperative-sticky"}
	uniform     = []string{"group.protocol=consumer"}
	remoteRange = []string{"group.protocol=consumer", "group.remote.assignor=range"}
)

// A kind is a client library with its default settings.
type kind struct {
	name       string
	start      func(*testing.T, *server) client
	lacks      []string // the scenarios for which it has no feature
	assignor   string   // of its groups, if it cannot use the one that a scenario asks for
	idempotent bool
	findsEnd   bool // for a time after all records it gives the end offset, not -1
	givesUp    bool // by default its producer does not outlast an election
}

func program(line ...string) func(*testing.T, *server) client {
	return func(t *testing.T, s *server) client { return startDriver(t, s, line...) }
}

func python(environment, script string) func(*testing.T, *server) client {
	return program(installed(environment+"/bin/python"), "-B", "python/"+script)
}

var (
	newJava    = kind{name: "java-4.4", start: program(java("kafka", "ToolDriver")...), idempotent: true}
	librdkafka = kind{name: "confluent-kafka", start: python("python", "confluent_driver.py")}
	saramaKind = kind{name: "sarama", start: startSarama, lacks: []string{consumerProtocol, "transactions"}, givesUp: true}
	newPython  = kind{name: "kafka-python-3", start: python("python", "kafka_python_driver.py"), lacks: []string{nullHeader, nullRecord, consumerProtocol}, idempotent: true}
	oldPython  = kind{name: "kafka-python-2.0", start: python("python-2.0", "kafka_python_driver.py"), lacks: []string{"cooperative", "hold-cooperative", "static", nullHeader, nullRecord, consumerProtocol, "transactions"}, givesUp: true}
	kinds      = []kind{
		{name: "franz-go", start: startFranz, lacks: []string{txnOffsets}, idempotent: true, findsEnd: true},
		newJava,
		{name: "java-2.8", start: program(java("java-2.8", "Driver")...), lacks: []string{consumerProtocol}},
		{name: "spring", start: program(java("spring", "SpringDriver")...), idempotent: true},
		librdkafka,
		{name: "kcat", start: startKcat, lacks: []string{"create", "exact", consumerProtocol, "transactions"}},
		{name: "kafkajs", start: program("node", "node/driver.cjs"), lacks: []string{"snappy", "lz4", "zstd", "cooperative", "hold-cooperative", "static", nullHeader, consumerProtocol}, assignor: "RoundRobinAssigner", findsEnd: true},
		saramaKind,
		newPython,
		oldPython,
	}
)

var scenarios = map[string]func(*scene){
	"create":           createTopic,
	"acks-0":           func(s *scene) { roundTrip(s, "acks=0") },
	"acks-1":           func(s *scene) { roundTrip(s, "acks=1") },
	"acks-all":         func(s *scene) { roundTrip(s, "acks=all") },
	"gzip":             func(s *scene) { roundTrip(s, "compression.type=gzip") },
	"snappy":           func(s *scene) { roundTrip(s, "compression.type=snappy") },
	"lz4":              func(s *scene) { roundTrip(s, "compression.type=lz4") },
	"zstd":             func(s *scene) { roundTrip(s, "compression.type=zstd") },
	"exact":            exactRecords,
	"time":             offsetsByTime,
	"transactions":     transactions,
	"eager":            func(s *scene) { rebalance(s, eager, 4) },
	"cooperative":      func(s *scene) { rebalance(s, cooperative, 2) },
	"static":           func(s *scene) { staticMembers(s, eager) },
	"hold-eager":       func(s *scene) { hold(s, eager) },
	"hold-cooperative": func(s *scene) { hold(s, cooperative) },

	consumerProtocol + "-uniform": func(s *scene) { rebalance(s, uniform, 2) },
	consumerProtocol + "-range":   func(s *scene) { rebalance(s, remoteRange, 2) },
	consumerProtocol + "-static":  func(s *scene) { staticMembers(s, uniform) },
	consumerProtocol + "-hold":    func(s *scene) { hold(s, uniform) },
}

func TestClients(t *testing.T) {
	t.Run("metaq", func(t *testing.T) { runClients(t, startMetaQ(t, 1, nil)) })
	t.Run("apache", func(t *testing.T) {
		longOnly(t)
		runClients(t, startKafka(t))
	})
	t.Run("kills", func(t *testing.T) {
		longOnly(t)
		runClients(t, startMetaQ(t, 3, nil))
	})
}

func runClients(t *testing.T, s *server) {
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			c := k.start(t, s)
			if s.faulty() {
				kills, controller := s.kills, s.controller
				t.Cleanup(func() { t.Logf("%d kills, %d of the controller", s.kills-kills, s.controller-controller) })
			}
			for name, scenario := range scenarios {
				lacks := slices.ContainsFunc(k.lacks, func(feature string) bool { return strings.HasPrefix(name, feature) })
				if !lacks && (s.nodes != nil || !strings.Contains(name, "hold")) { // Apache Kafka cannot hold a group
					t.Run(name, func(t *testing.T) {
						t.Parallel()
						scenario(newScene(t, s, k, c))
					})
				}
			}
		})
	}
}

// createTopic uses a name with dots, as all scenes do, and a number of partitions that does not divide by that of the shards.
func createTopic(s *scene) {
	s.partitions = 7
	// As in Kafka, not every client repeats this request when the controller dies.
	s.server.faults.RLock()
	defer s.server.faults.RUnlock()
	s.do("create", nil, strconv.Itoa(s.partitions))
	require.Equal(s, make([]int64, s.partitions), s.awaitEnds(0))
}

// untimed drops the timestamps, which the producer has chosen.
func untimed(records []record) []record {
	for i := range records {
		records[i].timestamp = 0
	}
	return records
}

// contents returns the distinct records, without their offsets.
func contents(records []record) []string {
	records = slices.Clone(records)
	for i := range records {
		records[i].offset = 0
	}
	return slices.Compact(slices.Sorted(slices.Values(texts(records))))
}

// requireSame allows what Kafka does when a leader dies: a producer or a group may repeat records, unless it is exact.
func (s *scene) requireSame(want, got []record, exact bool) {
	s.Helper()
	if s.server.faulty() && !exact {
		require.Equal(s, contents(want), contents(got))
		return
	}
	require.Equal(s, texts(want), texts(got))
}

// produce writes records with the client under test.
func (s *scene) produce(records []record, settings ...string) {
	s.Helper()
	if s.givesUp && s.server.faulty() {
		settings = append(settings, "retries=600") // 100 ms apart
	}
	s.do("produce", settings, texts(records)...)
}

func roundTrip(s *scene, setting string) {
	s.prepare(3)
	want := s.numbered(0, wave)
	if strings.HasPrefix(setting, "acks") {
		s.server.killLeader(s.T)
	}
	s.produce(want, setting)
	if setting == "acks=0" && s.server.faulty() { // nothing is promised
		require.Subset(s, contents(want), contents(untimed(s.read(s.awaitEnds(0)))))
		return
	}
	s.requireSame(want, untimed(s.read(s.awaitEnds(wave))), s.idempotent && setting != "acks=1")
}

func exactRecords(s *scene) {
	s.prepare(1)
	binary := make([]byte, 256)
	for i := range binary {
		binary[i] = byte(i)
	}
	text, empty := []byte("text"), []byte{}
	want := []record{
		{key: nil, value: text},
		{key: empty, value: text},
		{key: binary, value: binary},
		{key: []byte("two words"), value: nil},
		{key: text, value: empty},
		{key: text, value: bytes.Repeat(binary, 1000)},
		{value: text, headers: []header{{"z", text}, {"again", text}, {"again", binary}, {"again", text}, {"a", text}}},
		{value: text, headers: []header{{"empty", empty}, {"binary", binary}}},
		// These names mean something to RocketMQ.
		{key: text, value: text, headers: []header{{"TAGS", text}, {"KEYS", []byte("other")}, {"DELAY", []byte("3")}, {"UNIQ_KEY", text}}},
	}
	if !slices.Contains(s.lacks, nullHeader) {
		want = append(want, record{value: text, headers: []header{{"null", nil}}})
	}
	if !slices.Contains(s.lacks, nullRecord) {
		want = append(want, record{key: nil, value: nil})
	}
	now := time.Now().UnixMilli()
	for i := range want {
		want[i].offset, want[i].timestamp = int64(i), now-int64(i%3)*3_600_001
	}
	want[1].timestamp = 1
	s.produce(want)
	s.requireSame(want, s.read(s.awaitEnds(len(want))), s.idempotent)
}

// offsetsByTime expects the first record whose own timestamp is not earlier, also where timestamps go back.
func offsetsByTime(s *scene) {
	s.prepare(1)
	base := time.Now().Add(-time.Hour).UnixMilli()
	records := s.numbered(0, 6)
	for i, after := range []int64{1000, 2000, 2000, 5000, 3000, 6000} {
		records[i].timestamp = base + after
	}
	s.write(records[:2])
	s.write(records[2:])
	// The new leader has to know the times. Not every client repeats this request, so it waits for the election.
	s.server.killLeader(s.T)
	s.server.faults.RLock()
	defer s.server.faults.RUnlock()
	want, got := map[int64]string{0: "0", 1000: "0", 1001: "1", 2000: "1", 3000: "3", 5001: "5", 6001: "-1"}, map[int64]string{}
	if s.findsEnd {
		want[6001] = "6"
	}
	for after := range want {
		got[after] = s.do("time", nil, fmt.Sprint(base+after))
	}
	require.Equal(s, want, got)
}

// transactions commits and aborts records with offsets. A second producer then takes the transactional ID.
func transactions(s *scene) {
	s.prepare(3)
	var want []record
	transaction := func(number int, end string) []string {
		records := s.numbered(number*wave, wave)
		if end == "commit" {
			want = append(want, records...)
		}
		if slices.Contains(s.lacks, txnOffsets) {
			return append(texts(records), end)
		}
		return append(texts(records), fmt.Sprint("offset=", number), end)
	}
	settings := []string{"transactional.id=" + s.topic}
	s.do("transact", settings, slices.Concat(transaction(0, "abort"), transaction(1, "commit"), transaction(2, "abort"))...)
	s.server.killLeader(s.T)
	s.do("transact", settings, slices.Concat(transaction(3, "commit"), transaction(4, "commit"), transaction(5, "abort"))...)
	if !slices.Contains(s.lacks, txnOffsets) {
		s.until(func() error {
			committed, err := s.server.admin.FetchOffsets(kadm.RequireStable(s.Context()), s.topic)
			if at := committed[s.topic][0].At; err == nil && at != 4 {
				err = fmt.Errorf("the group is at offset %d", at)
			}
			return err
		})
	}
	last := s.numbered(6*wave, 1)
	s.write(last)
	m := s.consume("isolation.level=read_committed")
	s.until(func() error {
		if got := contents(untimed(slices.Clone(m.records))); slices.ContainsFunc(contents(last), func(r string) bool { return !slices.Contains(got, r) }) {
			return fmt.Errorf("the consumer has only %d records", len(m.records))
		}
		return nil
	}, m)
	m.close()
	require.Equal(s, contents(append(want, last...)), contents(untimed(m.sorted())))
	if !s.server.faulty() {
		require.Len(s, m.sorted(), len(want)+len(last))
	}
}

// rebalance has a second member come and go, for which the first gives up so many of its 4 partitions. A third one resumes.
func rebalance(s *scene, assignor []string, givenUp int) {
	s.prepare(4)
	settings := append([]string{"group.id=" + s.topic}, assignor...)
	first := s.consume(settings...)
	s.awaitShares(first)
	s.feed(first)

	_, before := first.state()
	second := s.consume(settings...)
	s.awaitShares(first, second)
	_, revoked := first.state()
	if !s.server.faulty() {
		require.Equal(s, givenUp, revoked-before)
	}
	s.server.killLeader(s.T)
	s.feed(first, second)
	second.close()
	s.awaitShares(first)
	s.feed(first)
	first.close()
	if !s.server.faulty() {
		require.Len(s, second.sorted(), 2*wave)
	}
	all := untimed(append(first.sorted(), second.sorted()...))
	slices.SortFunc(all, func(a, b record) int { return int(a.partition-b.partition)*s.written + int(a.offset-b.offset) })
	s.requireSame(s.numbered(0, s.written), all, false)

	rest := s.numbered(s.written, wave)
	s.write(rest)
	s.server.killLeader(s.T)
	third := s.consume(settings...)
	s.awaitCommits(third)
	third.close()
	s.requireSame(rest, untimed(third.sorted()), false)
}

// staticMembers restarts both members in turn, so also the group's leader. With the eager assignor a rebalance would revoke partitions.
func staticMembers(s *scene, assignor []string) {
	s.prepare(4)
	start := func(i int) *consumer {
		return s.consume(append([]string{"group.id=" + s.topic, fmt.Sprint("group.instance.id=member-", i)}, assignor...)...)
	}
	members := []*consumer{start(0), start(1)}
	s.awaitShares(members...)
	// The new coordinator has to know the members. A further kill in the middle of a join could cause a rebalance.
	s.server.killLeader(s.T)
	s.server.faults.RLock()
	defer s.server.faults.RUnlock()
	s.feed(members...)
	s.awaitShares(members...)
	for i := range members {
		owned, _ := members[i].state()
		_, before := members[1-i].state()
		members[i].close()
		members[i] = start(i)
		s.awaitShares(members...)
		s.feed(members...)
		again, _ := members[i].state()
		_, revoked := members[1-i].state()
		require.Equal(s, owned, again)
		require.Equal(s, before, revoked, "the other member has lost its partitions")
		require.Len(s, members[i].sorted(), 2*wave)
	}
	for _, m := range members {
		m.close()
	}
}

// hold has an operator hold a group and resume it. A member joins meanwhile. Each record arrives once, and none during the hold.
func hold(s *scene, assignor []string) {
	s.prepare(2)
	settings := append([]string{"group.id=" + s.topic}, assignor...)
	first := s.consume(settings...)
	s.awaitShares(first)
	s.feed(first)

	s.server.request(s.T, http.MethodPost, "/groups/"+s.topic+"/breaker/open", nil)
	s.until(func() error {
		if len(first.owned) > 0 {
			return fmt.Errorf("the held member owns %v", first.owned)
		}
		return nil
	}, first)
	s.write(s.numbered(s.written, wave))
	second := s.consume(settings...)
	s.server.killLeader(s.T)
	s.until(func() error {
		g, err := s.describeGroup()
		if err == nil && (g.state != "Stable" || g.members != 2) {
			err = fmt.Errorf("the group is %+v", g)
		}
		return err
	}, first, second)
	require.Len(s, contents(untimed(append(first.sorted(), second.sorted()...))), 2*wave, "records arrive during the hold")

	s.server.request(s.T, http.MethodPost, "/groups/"+s.topic+"/breaker/close", nil)
	s.awaitShares(first, second)
	s.awaitCommits(first, second)
	first.close()
	second.close()
	all := untimed(append(first.sorted(), second.sorted()...))
	slices.SortFunc(all, func(a, b record) int { return int(a.partition-b.partition)*s.written + int(a.offset-b.offset) })
	s.requireSame(s.numbered(0, s.written), all, false)
}
