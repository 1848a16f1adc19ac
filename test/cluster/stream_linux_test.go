package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
)

// The groups of the job, named after the connectors whose calls they make.
const flink, spark = "flink", "spark"

// TestAStreamJobResumesFromItsCheckpoints reads as the connectors of Flink and Spark do, with the official Java client.
func TestAStreamJobResumesFromItsCheckpoints(t *testing.T) {
	if os.Getenv("METAQ_JAVA_CLASSPATH") == "" {
		missing(t, "METAQ_JAVA_CLASSPATH")
	}
	t.Parallel()
	g := newGroup(t).form(3)
	l := startLoad(g, client.WithIntervals(time.Second, time.Second)) // the senders find the new shard soon
	j := &streamJob{jvm: newJVM(t, g), load: l, start: time.Now().UnixMilli()}
	l.awaitProgress()
	j.run()
	first := j.checkpoint()
	g[0].awaitCommits(first, flink, spark)

	t.Log("a leader is killed, and stays down")
	leader := g.awaitWhole()
	survivor := g.without(leader)[0]
	leader.kill()
	last := j.checkpoint()
	survivor.awaitCommits(last, flink, spark)

	t.Log("the job reads beyond its last checkpoint, is killed, and is restored from it")
	j.catchUp()
	j.kill()
	j.run(last.file)
	survivor.awaitCommits(j.checkpoint(), flink, spark)
	leader.start(g.join())
	g.awaitBalance()

	t.Log("a shard is added")
	g[0].awaitAnswer("4 shards are spread", "cluster", "rebalance", "--shards=4", "--yes")
	eventually(t, func() error { return errorUnless(len(l.ends()) == 4*2, "not all queues have messages") })
	g[0].awaitCommits(j.checkpoint(), flink, spark)

	t.Log("the job is restored from a checkpoint that is older than its commits and than the new shard")
	j.kill()
	j.run(first.file)
	g[0].awaitCommits(first, flink) // only the member that pulls can commit backward, and Spark's driver does not pull
	l.awaitProgress()
	l.end()
	l.running.Wait()
	j.await(l.ends())
	g[0].awaitCommits(j.save(), flink, spark)
	j.check(g[0])
}

// ends are the offsets behind the last acknowledged message of each queue.
func (l *load) ends() map[queue]int64 {
	ends := map[queue]int64{}
	for _, acked := range l.acks() {
		for _, a := range acked {
			ends[a.queue] = max(ends[a.queue], a.offset+1)
		}
	}
	return ends
}

// split is what a group of the job has read of a queue.
type split struct {
	Group, Shard string
	Queue        int
	Next         int64
	State        []string // the bodies
}

type checkpoint struct {
	file   string
	splits []split
}

func offsetsOf(splits []split, group string) map[queue]int64 {
	offsets := map[queue]int64{}
	for _, s := range splits {
		if s.Group == group {
			offsets[queue{s.Shard, s.Queue}] = s.Next
		}
	}
	return offsets
}

// streamJob runs metaq.interop.StreamJob on the topic of a load.
type streamJob struct {
	*jvm
	load        *load
	start       int64 // ms since 1970
	checkpoints []checkpoint
}

// run starts the job, from the file of a checkpoint if one is given.
func (j *streamJob) run(file ...string) {
	j.t.Helper()
	j.args = slices.Concat(quickJVM, []string{"-cp", os.Getenv("METAQ_JAVA_CLASSPATH"), "metaq.interop.StreamJob", topic, strconv.FormatInt(j.start, 10)}, file)
	j.restart()
}

// await returns when both groups have read up to some offsets.
func (j *streamJob) await(ends map[queue]int64) {
	j.t.Helper()
	eventually(j.t, func() error {
		var splits []split
		require.NoError(j.t, json.Unmarshal([]byte(j.ask("offsets")), &splits))
		for _, group := range []string{flink, spark} {
			offsets := offsetsOf(splits, group)
			for q, end := range ends {
				if offsets[q] < end {
					return fmt.Errorf("%s has read up to %v, not %v", group, offsets, ends)
				}
			}
		}
		return nil
	})
}

// catchUp waits until more messages are acknowledged, and the job has read them.
func (j *streamJob) catchUp() {
	j.t.Helper()
	j.load.awaitProgress()
	j.await(j.load.ends())
}

// checkpoint is save after catchUp.
func (j *streamJob) checkpoint() checkpoint {
	j.t.Helper()
	j.catchUp()
	return j.save()
}

// save has the job write a checkpoint, whose offsets it commits from then on.
func (j *streamJob) save() checkpoint {
	j.t.Helper()
	c := checkpoint{file: filepath.Join(j.dir, fmt.Sprint("checkpoint-", len(j.checkpoints)))}
	j.do("checkpoint " + c.file)
	text, err := os.ReadFile(c.file)
	require.NoError(j.t, err)
	require.NoError(j.t, json.Unmarshal(text, &c.splits))
	j.checkpoints = append(j.checkpoints, c)
	return c
}

// awaitCommits waits until the progress of the groups shows the offsets of a checkpoint. Commits are one-way.
func (n *node) awaitCommits(c checkpoint, groups ...string) {
	n.t.Helper()
	for _, group := range groups {
		want := offsetsOf(c.splits, group)
		n.admin(func(ctx context.Context, a *admin.Client) error {
			progress, err := a.Progress(ctx, group)
			shown := map[queue]int64{}
			for _, p := range progress {
				q := queue{p.Broker, int(p.ID)}
				if _, ok := want[q]; ok && p.Topic == topic {
					shown[q] = p.Committed
				}
			}
			if err == nil && !maps.Equal(shown, want) {
				err = fmt.Errorf("%s has committed %v, and its progress shows %v", group, want, shown)
			}
			return err
		})
	}
}

// check compares the topic with the acknowledgements, and with each checkpoint: a restore discards the state that came after it.
func (j *streamJob) check(n *node) {
	t := j.t
	stored := map[queue][]admin.Message{}
	n.admin(func(ctx context.Context, a *admin.Client) error {
		clear(stored)
		route, err := a.Route(ctx, topic)
		for _, q := range route.ReadQueues() {
			at := queue{q.Broker, int(q.ID)}
			for p := (admin.Pulled{Max: 1}); err == nil && p.Next < p.Max; {
				p, err = a.Pull(ctx, q, p.Next, 1000, "*", 0)
				stored[at] = append(stored[at], p.Messages...)
			}
		}
		return err
	})
	j.load.mu.Lock()
	defer j.load.mu.Unlock()
	require.Empty(t, j.load.faults)
	early := 0
	for at, body := range j.load.promised {
		require.Greater(t, int64(len(stored[at.queue])), at.offset, "%v", at)
		m := stored[at.queue][at.offset]
		require.Equal(t, body, string(m.Body), "%v", at)
		if m.Stored < j.start {
			early++
		}
	}
	require.Positive(t, early, "messages from before the start time")
	for i, c := range j.checkpoints {
		for _, s := range c.splits {
			want := []string{}
			for _, m := range stored[queue{s.Shard, s.Queue}][:s.Next] {
				if m.Stored >= j.start {
					want = append(want, string(m.Body))
				}
			}
			require.Equal(t, want, s.State, "checkpoint %d of %s in %s/%d", i, s.Group, s.Shard, s.Queue)
		}
	}
	t.Logf("%d messages, of which %d are from before the start time", len(j.load.promised), early)
}
