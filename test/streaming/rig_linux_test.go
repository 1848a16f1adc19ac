//go:build streaming

package streaming

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

const (
	// patience bounds each wait. With its defaults, Kafka Streams waits 45 s for its former member and commits every 30 s.
	patience   = 3 * time.Minute
	partitions = 3
)

// rig is a server, a Kafka client of it, and the programs of one test.
type rig struct {
	t       *testing.T
	dir     string
	nodes   localcluster.Cluster
	node    *localcluster.Node // the first
	broker  string             // all, with commas
	client  *kgo.Client
	admin   *kadm.Client
	running []*localcluster.Process
}

// newRig starts a server with the topics.
func newRig(t *testing.T, topics ...string) *rig {
	r := newCluster(t, 1)
	r.create(nil, topics...)
	return r
}

// newCluster starts servers. Logs and data stay in target/TEST until the next run.
func newCluster(t *testing.T, size int, flags ...string) *rig {
	require.NotEmpty(t, os.Getenv("METAQ_BIN"), "test/streaming/run starts these tests")
	dir, err := filepath.Abs(filepath.Join("target", t.Name()))
	require.NoError(t, err)
	require.NoError(t, os.RemoveAll(dir))
	free, err := localcluster.FreeAddresses(1)
	require.NoError(t, err)
	_, port, _ := net.SplitHostPort(free[0]) // it stays over restarts, and each node of a cluster has an IP address of its own
	if size == 1 {
		port = "0"
	}
	nodes, err := localcluster.New(size, localcluster.Node{Program: []string{os.Getenv("METAQ_BIN")}, Dir: dir, Args: append(flags, "--set=kafka-port="+port)})
	require.NoError(t, err)
	t.Log("the logs are in", dir)
	r := &rig{t: t, dir: dir, nodes: nodes, node: nodes[0]}
	require.NoError(t, nodes.Start(r.context()))
	t.Cleanup(nodes.Kill)
	var brokers []string
	for _, n := range nodes {
		brokers, r.running = append(brokers, n.Ready.Addresses["kafka"]), append(r.running, n.Process)
	}
	r.broker = strings.Join(brokers, ",")
	r.awaitShards()

	r.client, err = kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MetadataMinAge(time.Second))
	require.NoError(t, err)
	t.Cleanup(r.client.Close)
	r.admin = kadm.NewClient(r.client)
	return r
}

func (r *rig) create(configs map[string]*string, topics ...string) {
	for _, topic := range topics {
		_, err := r.admin.CreateTopic(r.context(), partitions, -1, configs, topic)
		require.NoError(r.t, err)
	}
}

func (r *rig) context() context.Context {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	r.t.Cleanup(cancel)
	return ctx
}

// start starts a program that must run until the test ends it.
func (r *rig) start(name string, cmd *exec.Cmd) *localcluster.Process {
	p, err := localcluster.StartProcess(cmd, filepath.Join(r.dir, name+".log"))
	require.NoError(r.t, err)
	r.t.Cleanup(p.Kill)
	r.running = append(r.running, p)
	return p
}

// java starts a JVM with the classes of a Maven module.
func (r *rig) java(module string, args ...string) *localcluster.Process {
	target, err := filepath.Abs(filepath.Join(module, "target"))
	require.NoError(r.t, err)
	jars, err := os.ReadFile(filepath.Join(target, "classpath"))
	require.NoError(r.t, err)
	flags := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g", "-Djava.io.tmpdir=" + r.t.TempDir(), "-Duser.home=" + r.dir}
	cmd := localcluster.Command(context.WithoutCancel(r.t.Context()), "java", append(flags, args...)...)
	cmd.Dir = r.dir
	// Without NAMESRV_ADDR, RocketMQ's client asks a host on the internet.
	cmd.Env = append(cmd.Env, "CLASSPATH="+filepath.Join(target, "classes")+":"+string(jars),
		"NAMESRV_ADDR="+r.node.Ready.Addresses["nameserver"], "SPARK_LOCAL_IP=127.0.0.1")
	return r.start(module, cmd)
}

// end sends a signal and waits for the end. The exit code is ignored, since a JVM reports the signal in it.
func (r *rig) end(p *localcluster.Process, signal syscall.Signal) {
	r.running = slices.DeleteFunc(r.running, func(other *localcluster.Process) bool { return other == p })
	require.NoError(r.t, p.Signal(signal))
	_, err := p.Wait(r.context())
	require.NoError(r.t, err)
}

func (r *rig) kill(p *localcluster.Process) { r.end(p, syscall.SIGKILL) }

// eventually polls until check returns nil. It fails at once when a program has ended.
func (r *rig) eventually(check func() error) {
	r.t.Helper()
	deadline, tick := time.After(patience), time.Tick(500*time.Millisecond)
	for err := check(); err != nil; err = check() {
		for _, p := range r.running {
			require.NoError(r.t, p.CheckRunning())
		}
		select {
		case <-deadline:
			require.NoError(r.t, err)
		case <-tick:
		}
	}
}

func (r *rig) sendWords(counts map[string]int, n int) {
	require.NoError(r.t, r.client.ProduceSync(r.context(), words(counts, n)...).FirstErr())
}

// words returns n records for words.in, and adds them to the counts. Each word goes to all partitions, and the words' counts differ.
func words(counts map[string]int, n int) []*kgo.Record {
	records := make([]*kgo.Record, n)
	for i := range records {
		word := fmt.Sprint("word-", i*i%37)
		counts[word]++
		records[i] = &kgo.Record{Topic: "words.in", Value: []byte(word)}
	}
	return records
}

// total sums the start or the end offsets of topics. It outlasts an election.
func (r *rig) total(list func(context.Context, ...string) (kadm.ListedOffsets, error), topics ...string) (sum int) {
	var offsets kadm.ListedOffsets
	r.eventually(func() (err error) {
		offsets, err = list(r.context(), topics...)
		return errors.Join(err, offsets.Error())
	})
	offsets.Each(func(o kadm.ListedOffset) { sum += int(o.Offset) })
	return sum
}

// committed returns an error unless the group "count" has committed n records of a topic.
func (r *rig) committed(topic string, n int) error {
	offsets, err := r.admin.FetchOffsets(r.context(), "count")
	if err != nil {
		return err
	}
	sum := 0
	for _, o := range offsets[topic] {
		sum += int(max(o.At, 0))
	}
	return errorUnless(sum == n, "the group has committed %d of %d records of %s", sum, n, topic)
}

func (r *rig) output() []*kgo.Record { return r.readCommitted("words.out") }

func (r *rig) counts() map[string]int { return r.latestCounts(r.output()) }

// latestCounts returns the latest count of each word. It fails if a count repeats or falls, as it would after a loss of state.
func (r *rig) latestCounts(records []*kgo.Record) map[string]int {
	counts := map[string]int{}
	for _, record := range records {
		word := string(record.Key)
		count, err := strconv.Atoi(string(record.Value))
		require.NoError(r.t, err)
		require.Greater(r.t, count, counts[word], word)
		counts[word] = count
	}
	return counts
}

// printed returns the rest of each complete line that a program has begun with prefix.
func printed(p *localcluster.Process, prefix string) (rests []string) {
	for line := range strings.Lines(p.Log()) {
		if rest, ok := strings.CutPrefix(line, prefix); ok && strings.HasSuffix(rest, "\n") {
			rests = append(rests, strings.TrimSuffix(rest, "\n"))
		}
	}
	return rests
}

// printedSum adds the numbers that a program has printed after prefix.
func (r *rig) printedSum(p *localcluster.Process, prefix string) (sum int) {
	for _, text := range printed(p, prefix) {
		n, err := strconv.Atoi(text)
		require.NoError(r.t, err)
		sum += n
	}
	return sum
}

func errorUnless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}
