//go:build streaming

package streaming

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

const copierOut, streamsOut, flinkOut = "copier-out", "streams-out", "flink-out"

var outputs = []string{copierOut, streamsOut, flinkOut}

// A job is started again whenever it ends, as its deployment would do.
type job struct {
	output          string
	start           func() *localcluster.Process
	process         *localcluster.Process
	kills, ownExits int
}

func (r *rig) supervise(j *job) {
	if j.process != nil && j.process.CheckRunning() == nil {
		return
	}
	j.ownExits++
	r.startJob(j)
}

func (r *rig) startJob(j *job) {
	j.process = j.start()
	r.running = slices.DeleteFunc(r.running, func(p *localcluster.Process) bool { return p == j.process })
}

func (r *rig) exactlyOnceJobs() []*job {
	checkpoints := filepath.Join(r.dir, "checkpoints")
	return []*job{
		{output: copierOut, start: func() *localcluster.Process {
			return r.java("copier", "org.apache.kafka.tools.TransactionalMessageCopier", "--broker-list", r.broker, "--input-topic", "numbers",
				"--input-partition", "0", "--output-topic", copierOut, "--consumer-group", "copier", "--transactional-id", "copier",
				"--transaction-size", "20", "--enable-random-aborts", "--group-mode", "--use-group-metadata")
		}},
		{output: streamsOut, start: func() *localcluster.Process {
			return r.java("streams", "-Dexactly.once.output="+streamsOut, "metaq.streaming.StreamsCount", r.broker, filepath.Join(r.dir, "state"))
		}},
		{output: flinkOut, start: func() *localcluster.Process {
			args := []string{"-Dexactly.once.output=" + flinkOut, "metaq.streaming.FlinkCount", r.broker, checkpoints}
			return r.java("flink", append(args, r.latestCheckpoint(checkpoints)...)...)
		}},
	}
}

// TestExactlyOnceThroughKills kills a leader and a job in each round, while the jobs work. Each kind of consumer then has to find each output exact.
func TestExactlyOnceThroughKills(t *testing.T) {
	const rounds, numbers = 30, 30_000
	r := newCluster(t, 3, "--set=archive="+t.TempDir(), "--set=segment-bytes=16MiB", "--set=ring-bytes=16MiB", "--set=retention-bytes=48MiB")
	r.create(nil, "words.in", "numbers", "filler")
	r.create(map[string]*string{"retention.ms": new("-1")}, outputs...)
	want := map[string][]string{copierOut: r.sendNumbers(numbers)}
	r.call(http.MethodPatch, "/limits/topic/"+copierOut, map[string]int{"messages": 60}) // so that the copier's input outlasts the kills
	counts, stopFeeding := r.feedWords()

	jobs := r.exactlyOnceJobs()
	for _, j := range jobs {
		r.startJob(j)
	}
	for round := range rounds {
		j := jobs[round%len(jobs)]
		r.awaitCommit(j, jobs)
		victim := r.killLeader(round%2 == 0)
		j.process.Kill()
		j.kills++
		r.startJob(j)
		r.restart(victim)
	}
	stopFeeding()
	r.call(http.MethodPatch, "/limits/topic/"+copierOut, map[string]int{"messages": numbers})
	want[flinkOut] = runningCounts(nil, counts)
	r.awaitOutputs(jobs, want, counts)
	for _, j := range jobs {
		j.process.Kill()
		t.Logf("the job of %s was killed %d times, and has ended by itself %d times", j.output, j.kills, j.ownExits)
	}

	fromLog := r.readWithAllConsumers("log")
	for topic, values := range want {
		require.Equal(t, slices.Sorted(slices.Values(values)), valuesOf(fromLog, topic), topic)
	}
	require.Equal(t, counts, r.latestCounts(r.readCommitted(streamsOut)))
	r.awaitArchive()
	require.Equal(t, fromLog, r.readWithAllConsumers("archive"))
	t.Logf("%d committed records in %d offsets", len(fromLog), r.total(r.admin.ListEndOffsets, outputs...))
}

func (r *rig) sendNumbers(n int) (values []string) {
	records := make([]*kgo.Record, n)
	for i := range records {
		values = append(values, strconv.Itoa(i))
		records[i] = &kgo.Record{Topic: "numbers", Value: []byte(values[i])}
	}
	require.NoError(r.t, r.client.ProduceSync(r.context(), records...).FirstErr())
	return values
}

// feedWords sends words until stop is called. The counts may be read after that.
func (r *rig) feedWords() (counts map[string]int, stop func()) {
	counts = map[string]int{}
	ctx, cancel := context.WithCancel(r.t.Context())
	result := make(chan error, 1)
	go func() {
		var err error
		for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil && err == nil; <-tick {
			err = r.client.ProduceSync(r.t.Context(), words(counts, 7)...).FirstErr()
		}
		result <- err
	}()
	return counts, func() {
		cancel()
		require.NoError(r.t, <-result)
	}
}

// awaitCommit waits until a job has committed something that it has written since the call.
func (r *rig) awaitCommit(j *job, all []*job) {
	before := -1
	r.eventually(func() error {
		for _, other := range all {
			r.supervise(other)
		}
		if before < 0 {
			before = r.total(r.admin.ListEndOffsets, j.output)
		}
		return errorUnless(r.total(r.admin.ListCommittedOffsets, j.output) > before, "the job of %s commits nothing", j.output)
	})
}

// awaitOutputs waits until no transaction is open, and each output is at least complete.
func (r *rig) awaitOutputs(jobs []*job, want map[string][]string, counts map[string]int) {
	for _, j := range jobs {
		r.eventually(func() error {
			r.supervise(j)
			if r.total(r.admin.ListCommittedOffsets, j.output) < r.total(r.admin.ListEndOffsets, j.output) {
				return fmt.Errorf("%s has an open transaction", j.output)
			}
			records := r.readCommitted(j.output)
			if j.output != streamsOut {
				return errorUnless(len(records) >= len(want[j.output]), "%s has %d of %d records", j.output, len(records), len(want[j.output]))
			}
			got := r.latestCounts(records)
			for word, count := range counts {
				if got[word] < count {
					return fmt.Errorf("%s is counted %d of %d times", word, got[word], count)
				}
			}
			return nil
		})
	}
}

// readCommitted returns the records of a topic up to the stable ends.
func (r *rig) readCommitted(topic string) (records []*kgo.Record) {
	ends, err := r.admin.ListCommittedOffsets(r.context(), topic)
	require.NoError(r.t, errors.Join(err, ends.Error()))
	ends.Each(func(end kadm.ListedOffset) {
		for offset := int64(0); offset < end.Offset; {
			var more []*kgo.Record
			more, offset = r.fetchCommitted(topic, end.Partition, offset)
			records = append(records, more...)
		}
	})
	return records
}

// readWithAllConsumers returns the outputs as sorted lines, and requires that RocketMQ's consumers get what Kafka's does.
func (r *rig) readWithAllConsumers(source string) (lines []string) {
	for _, topic := range outputs {
		for _, record := range r.readCommitted(topic) {
			lines = append(lines, topic+"\t"+string(record.Key)+"\t"+string(record.Value))
		}
	}
	slices.Sort(lines)
	for module, args := range map[string][]string{
		"push": {"-Dgroup=push-" + source, "metaq.streaming.OrderlyConsumer"},
		"grpc": {"metaq.streaming.GrpcConsumer", r.node.Ready.Addresses["grpc"], "grpc-" + source},
	} {
		group := module + "-" + source
		r.call(http.MethodPost, "/groups", map[string]any{"name": group})
		for _, topic := range outputs {
			r.call(http.MethodPost, "/groups/"+group+"/reset", map[string]any{"topic": topic, "to": "earliest"})
		}
		consumer := r.java(module, append(args, outputs...)...)
		r.eventually(func() error { return r.isDrained(group) })
		got := printed(consumer, "message: ")
		r.kill(consumer)
		for i := range got {
			got[i] = strings.Replace(got[i], "\tnull\t", "\t\t", 1)
		}
		require.Equal(r.t, lines, slices.Sorted(slices.Values(got)), "%s from the %s", module, source)
	}
	return lines
}

func valuesOf(lines []string, topic string) (values []string) {
	for _, line := range lines {
		if fields := strings.Split(line, "\t"); fields[0] == topic {
			values = append(values, fields[2])
		}
	}
	slices.Sort(values)
	return values
}

// awaitArchive fills the logs until only the archive has the outputs.
func (r *rig) awaitArchive() {
	const earliestLocal = -4
	filler := []byte(strings.Repeat("f", 900_000))
	r.eventually(func() error {
		for range 5 * partitions {
			require.NoError(r.t, r.client.ProduceSync(r.context(), &kgo.Record{Topic: "filler", Value: filler}).FirstErr())
		}
		local := r.total(func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
			return r.admin.ListOffsetsAfterMilli(ctx, earliestLocal, topics...)
		}, outputs...)
		return errorUnless(local == r.total(r.admin.ListEndOffsets, outputs...), "the log still has outputs")
	})
	require.Zero(r.t, r.total(r.admin.ListStartOffsets, outputs...))
}
