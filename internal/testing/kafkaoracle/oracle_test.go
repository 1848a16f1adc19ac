package kafkaoracle

import (
	"compress/gzip"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

var (
	kafka     = flag.String("kafka", "", "the address of a new Apache Kafka with the properties of test/kafka/oracle_test.go; without it, the recording answers")
	sequences = flag.Int("sequences", 225, "how many sequences are played against a running Kafka")
	recording = flag.String("recording", "testdata/kafka.json.gz", "the file with Kafka's responses")
	record    = flag.Bool("record", false, "write the responses of the running Kafka to the recording")
)

// workers play sequences side by side, because both servers mostly wait for their logs.
const workers = 4

func startMetaQ(t *testing.T, autoCreateTopics bool) string {
	folder := t.TempDir() // before the node, so that it is deleted after the node has stopped
	node := testcluster.NewNode(t)
	node.Start(t.Context(), testcluster.Config{
		Settings: map[string]string{
			"data": folder, "segment-bytes": "16MiB", "disk-stop-use": "100", "disk-max-use": "100", "durability": "async",
			"auto-create-topics": strconv.FormatBool(autoCreateTopics), "default-topic-queues": "2",
		},
		Kafka: true, Configure: func(o *server.Options) {
			o.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
		},
	})
	return node.WaitOpen().Addresses()["kafka"]
}

// playAll returns the steps of each seed.
func playAll(t *testing.T, address string, offered versions, seeds int, prepare func(worker int, p *peer)) [][]step {
	all := make([][]step, seeds)
	t.Run("play", func(t *testing.T) {
		var running sync.WaitGroup
		for worker := range workers {
			running.Go(func() {
				t.Run(fmt.Sprint(worker), func(t *testing.T) {
					p := connect(t, address)
					prepare(worker, p)
					for seed := worker; seed < seeds; seed += workers {
						all[seed] = play(p, offered, seedOf(seed))
					}
				})
			})
		}
		running.Wait()
	})
	require.False(t, t.Failed())
	return all
}

func responsesOfKafka(t *testing.T, offered versions) (all [][]step) {
	if *kafka == "" {
		file, err := os.Open(*recording)
		require.NoError(t, err)
		defer file.Close()
		r, err := gzip.NewReader(file)
		require.NoError(t, err)
		require.NoError(t, json.NewDecoder(r).Decode(&all))
		return all
	}
	all = playAll(t, *kafka, offered, *sequences, func(worker int, p *peer) {
		p.barrierTopic = fmt.Sprint("barrier-", worker)
		ask[kmsg.Response](p, &kmsg.CreateTopicsRequest{
			TimeoutMillis: timeout, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: p.barrierTopic, NumPartitions: 1, ReplicationFactor: 1}},
		}, 5)
		testcluster.Until(p.t, func() error { // the first requests make the coordinator and a block of producer IDs
			ask[kmsg.Response](p, &kmsg.FindCoordinatorRequest{CoordinatorKey: "probe"}, 2)
			if result := ask[*kmsg.OffsetFetchResponse](p, &kmsg.OffsetFetchRequest{Group: "probe"}, 5).ErrorCode; result != 0 {
				return fmt.Errorf("the coordinator answers with %d", result)
			}
			if result := ask[*kmsg.InitProducerIDResponse](p, kmsg.NewPtrInitProducerIDRequest(), 2).ErrorCode; result != 0 {
				return fmt.Errorf("InitProducerId gets %d", result)
			}
			ask[kmsg.Response](p, &kmsg.FindCoordinatorRequest{CoordinatorKey: "probe", CoordinatorType: 1}, 2)
			described := ask[*kmsg.DescribeTransactionsResponse](p, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"probe"}}, 0)
			if result := code.Code(described.TransactionStates[0].ErrorCode); result != code.TransactionalIDNotFound {
				return fmt.Errorf("the coordinator of transactions answers with %w", result)
			}
			return nil
		})
	})
	if *record {
		plain, err := json.Marshal(all)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(*recording, gzipped(plain), 0o644))
	}
	return all
}

func TestResponsesAreThoseOfKafka(t *testing.T) {
	address := startMetaQ(t, false)
	offered := connect(t, address).offers
	want := responsesOfKafka(t, offered)
	got := playAll(t, address, offered, len(want), func(int, *peer) {})
	result := comparison{used: map[*difference]int{}, unknown: map[string]*finding{}, compared: map[string]int{}}
	for seed := range want {
		result.add(seed, want[seed], got[seed])
	}
	steps := 0
	for _, count := range result.compared {
		steps += count
	}
	t.Logf("%d sequences, %d compared responses in %d versions of requests", len(want), steps, len(result.compared))
	for i := range differences {
		d := &differences[i]
		if d.probe != nil {
			continue
		}
		t.Logf("%6d times: %s", result.used[d], d.text)
		if result.used[d] == 0 && len(want) >= seedsToMeetAll {
			t.Errorf("this difference no longer occurs: %s", d.text)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(result.unknown)) {
		f := result.unknown[kind]
		t.Errorf("%d times, first in %s", f.count, f.example)
	}
	for _, g := range slices.Concat(generators, transactionGenerators) {
		for version := max(offered[g.key].MinVersion, g.minVersion); version <= offered[g.key].MaxVersion; version++ {
			if name := fmt.Sprintf("%s v%d", g.key.Name(), version); result.compared[name] == 0 {
				t.Errorf("%s was never compared", name)
			}
		}
	}
}

// seedsToMeetAll is the number of sequences in which each known difference has to occur.
const seedsToMeetAll = 3000

// A finding is a difference without a row.
type finding struct {
	count   int
	example string
}

type comparison struct {
	compared map[string]int // by request and version
	used     map[*difference]int
	unknown  map[string]*finding // by the line without its keys and version
}

var keysAndVersion = regexp.MustCompile(`\[[^\]]*\]| v\d+`)

// add compares a sequence, until a difference may have left the two servers in different states.
func (c *comparison) add(seed int, kafka, metaq []step) {
	for i, ours := range metaq {
		lines, ends := differingFields(kafka[i].Fields, ours.Fields), false
		if kafka[i].Request != ours.Request {
			lines = []string{"was " + kafka[i].Request + " for Kafka: renew the recording"}
		}
		c.compared[ours.Request]++
		for _, line := range lines {
			line = ours.Request + " " + line
			if known, diverges := knownDifference(line, ours.shown); known != nil {
				c.used[known]++
				ends = ends || diverges
				continue
			}
			kind := keysAndVersion.ReplaceAllString(line, "")
			if c.unknown[kind] == nil {
				c.unknown[kind] = &finding{example: fmt.Sprintf("seed %d, step %d: %.300s\n%s", seed, i, line, history(metaq[:i+1]))}
			}
			c.unknown[kind].count++
			ends = true
		}
		if ends {
			return
		}
	}
}

// differingFields has a line "PATH: KAFKA'S -> OURS" for each difference. It leaves out the fields of an element that only one side has, and
// those beside a different error code.
func differingFields(kafka, metaq fields) (lines []string) {
	paths := slices.Concat(slices.Collect(maps.Keys(kafka)), slices.Collect(maps.Keys(metaq)))
	paths = slices.DeleteFunc(paths, func(path string) bool { return kafka[path] == metaq[path] })
	slices.Sort(paths)
	paths = slices.Compact(paths)
	for _, path := range paths {
		if !slices.ContainsFunc(paths, func(other string) bool {
			parent, isCode := strings.CutSuffix(other, "ErrorCode")
			return other != path && (isCode && strings.HasPrefix(path, parent) || strings.HasPrefix(path, other+".") || other == "Connection")
		}) {
			lines = append(lines, fmt.Sprintf("%s: %s -> %s", path, orAbsent(kafka[path]), orAbsent(metaq[path])))
		}
	}
	return lines
}

func orAbsent(value string) string {
	if value == "" {
		return "absent"
	}
	return value
}

func history(steps []step) string {
	var text strings.Builder
	for i, s := range steps {
		var codes []string
		for _, path := range slices.Sorted(maps.Keys(s.Fields)) {
			if strings.HasSuffix(path, "ErrorCode") {
				codes = append(codes, s.Fields[path])
			}
		}
		fmt.Fprintf(&text, "  %d. %s %s gets %.20v\n", i, s.Request, s.shown, codes[:min(len(codes), 6)])
	}
	return text.String()
}
