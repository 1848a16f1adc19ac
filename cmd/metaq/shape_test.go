package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/testing/inventory"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/archival"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/metaqtest"
)

// pendingState is something that queue 1 of the topic @ has on broker-b, where the group of that name has consumed all else.
type pendingState struct {
	name      string
	inventory []string // the kinds of state that it stands for
	shown     string   // in a plan
	inQueue   bool     // it is pending if only its queue goes
	lasts     bool     // no drain would end
	purged    bool     // a purge ends it
	plant     []string
	finish    []string // nil: a drain is not awaited
}

const (
	sendLast = "message send -t @ --broker broker-b --queue 1 --body x"
	skipAll  = "offset skip -g @ -t @ --yes"
)

var pendingStates = []pendingState{
	{name: "nothing", inventory: []string{"Offsets"}, plant: []string{sendLast, skipAll}, finish: []string{}},
	{name: "unread", inventory: []string{"Messages"}, shown: "unread messages of group @ on broker-b: 1", inQueue: true, purged: true, plant: []string{sendLast}, finish: []string{skipAll}},
	{name: "ungrouped", shown: "unread messages on broker-b: 1", inQueue: true, purged: true, plant: []string{sendLast, "group delete @ --yes"}, finish: []string{"topic purge @ --yes"}},
	{
		name: "leased", inventory: []string{"Leases"}, shown: "not acknowledged of group @ on broker-b: 1", inQueue: true,
		plant: []string{sendLast, "POST /topics/@/receive?group=@&shard=broker-b&wait=10s&invisible=1h"}, finish: []string{skipAll},
	},
	{
		name: "unforwarded", inventory: []string{"Unforwarded messages"}, shown: "messages that are not forwarded by binding @ on broker-b: 1", inQueue: true, purged: true,
		plant: []string{"topic create @-copies --broker broker-a", "route bind @ @-copies --name @ --paused", sendLast, skipAll}, finish: []string{"route resume @"},
	},
	{name: "delayed", inventory: []string{"Timers"}, shown: "delayed messages on broker-b: 1", plant: []string{sendLast + " --delay 1h"}},
	{
		name: "half", inventory: []string{"Half messages"}, shown: "open transactions on broker-b: 1", inQueue: true,
		plant: []string{sendLast + " --property TRAN_MSG=true --property PGROUP=payments"},
	},
	{
		name: "dead", inventory: []string{"Dead letters"}, shown: "dead letters of group @ on broker-b: 1",
		plant:  []string{"group update @ --retry-max 0", sendLast, "POST /topics/@/receive?group=@&shard=broker-b&wait=10s&invisible=1s"},
		finish: []string{"dead-letter dismiss -g @ --from earliest --yes"},
	},
	{
		name: "kept", inventory: []string{"Retained messages", "Archived messages"}, shown: "kept after their consumption on broker-b: 1", inQueue: true, lasts: true, purged: true,
		plant: []string{"topic update @ --attribute retention.time=forever", sendLast, skipAll},
	},
}

// statesOutsideThePlan are the kinds of state that a plan does not list, with the reason.
var statesOutsideThePlan = map[string]string{
	"XA branches": "they refuse a deletion themselves", "Spools": "they are kept for an operator", "Imports": "the source has the messages",
	"Sequences": "a plan lists Kafka's partitions, see package kafka", "Open Kafka transactions": "package kafka plays them",
	"Aborted offsets": "nothing of them is pending, see package kafka", "Marks of copies": "nothing of them is pending",
	"Declared queues": "a plan lists their messages as those of a group",
}

func TestThePlanCoversTheInventory(t *testing.T) {
	for _, k := range inventory.Kinds {
		played := slices.ContainsFunc(pendingStates, func(s pendingState) bool { return slices.Contains(s.inventory, k.Name) })
		require.True(t, played || statesOutsideThePlan[k.Name] != "", "%s need a place in the plan of a topic's change", k.Name)
	}
}

// shapeCell is a topic for one change and one state.
type shapeCell struct {
	*live
	pendingState
	topic string
}

func (c shapeCell) fill(text string) string { return strings.ReplaceAll(text, "@", c.topic) }

func (c shapeCell) run(lines ...string) {
	for _, line := range lines {
		if strings.HasPrefix(line, "POST") {
			require.NoError(c.t, c.request(c.fill(line), nil))
		} else {
			c.ok(c.fill(line))
		}
	}
}

func (c shapeCell) shape() (text string) {
	var t manage.Topic
	require.NoError(c.t, c.request("GET /topics/"+c.topic, &t))
	for _, shard := range t.Shards {
		text += fmt.Sprint(shard, ":", t.ConfigOn(shard).ReadQueues, " ")
	}
	return text
}

// guarded plays a change that is refused while the state is pending.
func (c shapeCell) guarded(line string, pending bool, after string) {
	if pending {
		c.says(exitFailed, c.fill(c.shown), c.fill(line))
		require.Equal(c.t, "broker-a:2 broker-b:2 ", c.shape())
		line += " --discard"
	}
	c.run(line)
	require.Equal(c.t, after, c.shape())
	require.Equal(c.t, pending, strings.Contains(c.ok("audit topic "+c.topic), "discard pending"))
}

func (c shapeCell) drained(flags string, pending bool, after string) {
	line := "topic resize @ --drain " + flags
	if c.lasts {
		c.says(exitFailed, c.fill(c.shown), c.fill(line))
		return
	}
	if pending {
		c.says(exitDone, c.fill(c.shown), c.fill(line+" --dry-run"))
		c.run(`POST /topics/@/resize {"drain":true,` + map[string]string{"--shards 1": `"shards":1}`, "--queues 1 --keep-order": `"queues":1,"keep_order":true}`}[flags])
		c.until("topic show "+c.topic, c.fill(c.shown))
		require.Equal(c.t, "broker-a:2 broker-b:2 ", c.shape())
		if c.finish == nil {
			return
		}
		c.run(c.finish...)
		require.Eventually(c.t, func() bool { return c.shape() == after }, time.Minute, 50*time.Millisecond)
		return
	}
	c.run(line)
	require.Equal(c.t, after, c.shape())
}

var shapeChanges = map[string]func(shapeCell){
	"fewer":   func(c shapeCell) { c.guarded("topic update @ --queues 1", c.inQueue, "broker-a:1 broker-b:1 ") },
	"unshard": func(c shapeCell) { c.guarded("topic delete @ --broker broker-b --yes", c.shown != "", "broker-a:2 ") },
	"resize": func(c shapeCell) {
		c.run("topic resize @ --shards 1 --queues 1")
		require.Equal(c.t, "broker-a:2 broker-b:2 ", c.shape())
		c.says(exitDone, c.fill(cmp.Or(c.shown, "nothing is pending")), c.fill("topic delete @ --broker broker-b --dry-run"))
	},
	"drainqueues": func(c shapeCell) { c.drained("--queues 1 --keep-order", c.inQueue, "broker-a:1 broker-b:1 ") },
	"drainshard":  func(c shapeCell) { c.drained("--shards 1", c.shown != "", "broker-a:2 ") },
	"purge": func(c shapeCell) {
		c.run("topic purge @ --yes")
		var left []admin.Message
		c.json("message get -t "+c.topic, &left)
		require.Empty(c.t, left)
		if c.purged {
			c.shown = ""
		}
		c.says(exitDone, c.fill(cmp.Or(c.shown, "nothing is pending")), c.fill("topic purge @ --dry-run"))
	},
	"delete": func(c shapeCell) {
		c.run("topic delete @ --yes")
		c.fails("topic show " + c.topic)
	},
}

func TestEachChangeOfShapeMeetsEachPendingState(t *testing.T) {
	cluster := metaqtest.StartCluster(t, metaqtest.Setting("shards", "2"), metaqtest.Setting("shard-drain-time", "1s"))
	testcluster.WaitPreferredLeaders(t, cluster.Addr(), 2)
	follower := cluster.Nodes()[0]
	if cluster.Leader("") == follower {
		follower = cluster.Nodes()[1]
	}
	var cells sync.WaitGroup
	for change, play := range shapeChanges {
		cells.Go(func() {
			for _, state := range pendingStates {
				t.Run(change+"/"+state.name, func(t *testing.T) {
					c := shapeCell{&live{t: t, server: follower.Addr()}, state, change + "-" + state.name}
					c.run("topic create @ --queues 2", skipAll+" --create-group")
					c.run(state.plant...)
					c.until(c.fill("topic delete @ --dry-run"), c.fill(cmp.Or(state.shown, "nothing is pending")))
					play(c)
				})
			}
		})
	}
	cells.Wait()

	l := &live{t: t, server: follower.Addr()}
	l.ok("topic create moved --queues 2")
	l.ok("topic update moved --write-queues 0 --broker broker-a")
	l.says(exitFailed, "last write queues on broker-b: 2", "topic delete moved --broker broker-b --yes")
	t.Logf("%d pairs", len(shapeChanges)*len(pendingStates))
}

// shownInRemoval is how the removal of a shard, which lists all topics together, names each pending state.
var shownInRemoval = map[string]string{
	"nothing": "retention still keeps 1 consumed messages", "unread": "1 messages of topic @ are not consumed by group @",
	"ungrouped": "1 messages of topic @ have no consumer group", "leased": "1 messages of topic @ are not consumed by group @",
	"delayed": "1 delayed messages are not due yet", "half": "1 transactions are not decided",
	"dead": "1 dead letters of group @ are neither", "kept": "topic @ is kept longer than the log",
	"unforwarded": "1 messages of topic @ are not forwarded by binding @",
}

// endPending ends the state as an operator would.
func (c shapeCell) endPending() {
	decide := func(noun, verb string) {
		var list []struct{ Position int64 }
		c.json(noun+" list --broker broker-b", &list)
		require.Len(c.t, list, 1)
		c.ok(fmt.Sprint(noun, " ", verb, " --broker broker-b --yes ", list[0].Position))
	}
	switch c.name {
	case "delayed":
		decide("timer", "recall")
	case "half":
		decide("txn", "rollback")
	case "kept":
		c.run("topic delete @ --broker broker-b --discard --yes")
	default:
		c.run(c.finish...)
	}
}

// A removal concerns all topics, so the states take turns in a cluster of their own.
func TestEachChangeOfShapeIncludesTheRemovalOfAShard(t *testing.T) {
	cluster := metaqtest.StartCluster(t, metaqtest.Setting("shards", "2"), metaqtest.Setting("shard-drain-time", "0"))
	testcluster.WaitPreferredLeaders(t, cluster.Addr(), 2)
	l := &live{t: t, server: cluster.Nodes()[0].Addr()}
	const rebalance = "cluster rebalance"
	for _, state := range pendingStates {
		c := shapeCell{l, state, "removal-" + state.name}
		require.Contains(t, shownInRemoval, state.name)
		shown := c.fill(shownInRemoval[state.name])
		c.run("topic create @ --queues 2", skipAll+" --create-group")
		c.run(state.plant...)
		c.until(rebalance+" --remove broker-b --dry-run", shown)
		if state.shown == "" {
			continue
		}
		c.says(exitFailed, shown, rebalance+" --remove broker-b --yes")
		require.Equal(t, "broker-a:2 broker-b:2 ", c.shape())
		c.run(rebalance + " --shards 2")
		c.endPending()
	}
	l.ok(rebalance + " --remove broker-b --yes")
	require.Eventually(t, func() bool { return shapeCell{live: l, topic: "removal-unread"}.shape() == "broker-a:2 " }, time.Minute, 50*time.Millisecond)
	t.Logf("%d pairs", len(pendingStates))
}

func TestAShorterRetentionSaysWhatGoesBeyondTheLog(t *testing.T) {
	t.Parallel()
	l := startLive(t)
	l.ok("topic create ledger --attribute retention.time=forever")
	l.ok("message send -t ledger --body x --count 3")
	l.ok("topic update ledger --attribute retention.time=30d")
	sent := time.Now()
	require.Eventually(t, func() bool { return time.Since(sent) > 1100*time.Millisecond }, time.Minute, 20*time.Millisecond)
	l.says(exitFailed, "does not keep on broker-a: 3", "topic update ledger --attribute retention.time=1s")
	l.ok("topic update ledger --attribute retention.time=1s --discard")
}

func TestATopicThatCeasesToKeepUnconsumedMessagesSaysWhichGo(t *testing.T) {
	t.Parallel()
	l := startLive(t)
	l.ok("topic create jobs --queues 1 --attribute retention.unconsumed=keep")
	l.ok("message send -t jobs --body x --count 3")
	sent := time.Now()
	l.ok("topic update jobs --attribute retention.unconsumed=delete") // the log keeps them
	l.ok("topic update jobs --attribute retention.unconsumed=keep --attribute retention.time=1s")
	require.Eventually(t, func() bool { return time.Since(sent) > 1100*time.Millisecond }, time.Minute, 20*time.Millisecond)
	for _, value := range []string{"delete", ""} {
		l.says(exitFailed, "does not keep on broker-a: 3", "topic update jobs --attribute retention.unconsumed="+value)
	}
	l.ok("topic update jobs --attribute retention.unconsumed= --discard")
}

func TestATopicThatCeasesToOutliveTheLogSaysWhatTheLogLacks(t *testing.T) {
	t.Parallel()
	l := startLive(t, func(s *daemon.Settings) {
		s.SegmentBytes, s.RingBytes, s.CheckpointBytes, s.MaxMessageBytes = 1<<20, 4<<20, 1<<20, 64<<10
	})
	l.ok("cluster config retention-bytes=2MiB")
	l.ok("topic create audit --queues 1 --attribute retention.time=forever")
	l.sendOld("young")
	require.Eventually(t, func() bool {
		var status archival.ArchiveStatus
		l.json("archive status", &status)
		_, err := os.Stat(filepath.Join(l.data, "broker-a", "log", "00000000000000000000.log")) // the log drops it some time after its messages are copied
		return status.RetainedBytes > 0 && errors.Is(err, fs.ErrNotExist)
	}, time.Minute, 20*time.Millisecond)
	l.ok("message send -t audit --body logged")
	for _, shorter := range []string{"48h", ""} {
		l.says(exitFailed, "does not keep on broker-a: 1;", "topic update audit --attribute retention.time="+shorter)
	}
	l.ok("topic update audit --attribute retention.time=30d")
	l.says(exitDone, "pending:\n  messages that are kept", "topic purge audit --dry-run")
}

func TestThePreviewOfAPurgeNamesTheShardsThatItCouldNotCount(t *testing.T) {
	require.Contains(t, describePurge(&manage.Topic{Messages: 2}), "2 stored messages would be deleted")
	require.Contains(t, describePurge(&manage.Topic{Missing: []string{"broker-c"}}), "and all those on broker-c, which could not be counted, would be deleted")
}
