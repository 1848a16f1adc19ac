package sim

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// stories are sequences of events that random faults would rarely produce. All checks apply to them.
var stories = []struct {
	name    string
	prepare func(*world)
	play    func(*world)
}{
	{"LinkBetweenLeaders", severalShards, (*world).playBrokenLink},
	{"AbandonedDeletion", severalShards, (*world).playAbandonedDeletion},
	{"BackupAtADeposedLeader", oneShardWithUser, (*world).playBackupAtADeposedLeader},
	{"ChangesAtADeposedLeader", oneShardWithUser, (*world).playChangesAtADeposedLeader},
	{"SpoolOfARemovedNode", fourNodesWithUser, (*world).playSpoolOfARemovedNode},
	{"RestartsByReadiness", severalShards, (*world).playRestarts},
	{"NewLeaderDuringASnapshot", slowSnapshots, (*world).playNewLeaderDuringASnapshot},
	{"LostFounder", severalShards, (*world).playLostFounder},
	{"FillingDisks", smallDisks, (*world).playFillingDisks},
	{"ShardsBeyondCapacity", plainSegments, (*world).playTooManyShards},
	{"LostZones", threeZones, (*world).playLostZones},
	{"Switchover", twoRegions, (*world).playSwitchover},
}

func TestOrdinaryOperationsStopNothing(t *testing.T) {
	for _, story := range stories {
		t.Run(story.name, func(t *testing.T) {
			enter(t, story.prepare, func(w *world) {
				go func() { // a broken cluster is slow to simulate
					for range time.Tick(serviceLimit) {
						w.stopIfViolated()
					}
				}()
				sleep(readyLag)
				story.play(w)
				if !w.quiet {
					w.recover()
				}
				w.stopLoad()
				w.audit()
			})
			total := newResult()
			for i := range uint64(*storySeeds) {
				seed := *firstSeed + i
				r := spawn(t, seed)()
				r.report(t, seed)
				total.add(r)
			}
			t.Logf("%d seeds from %d: %d simulated seconds\nchecked: %s", *storySeeds, *firstSeed, total.Seconds, list(total.Checked))
		})
	}
}

func oneShardWithUser(w *world) {
	w.wanted, w.settings["classic-admin-from"] = 1, "0.0.0.0/0"
	w.settings["initial-user"] = fmt.Sprintf(`{"username":"root","password":%q}`, secret)
}

func fourNodesWithUser(w *world) {
	oneShardWithUser(w)
	w.size = 4
}

// severalShards gives every node a shard to lead.
func severalShards(w *world) { w.wanted = w.size }

func slowSnapshots(w *world) {
	w.size, w.wanted, w.settings["snapshot-bytes-per-second"] = 3, 1, "32KiB"
	w.settings["compress-after"] = "auto" // compressed floods would not reach retention-bytes
}

func defaultDiskUse(w *world) {
	severalShards(w)
	delete(w.settings, "disk-max-use")
}

// plainSegments is for a story that sizes the disks by what a flood leaves. Compressed, that is less than the newest segments of the shards need.
func plainSegments(w *world) {
	defaultDiskUse(w)
	w.settings["compress-after"] = "auto"
}

// smallDisks leaves retention to disk-max-use alone.
func smallDisks(w *world) {
	defaultDiskUse(w)
	w.capacity, w.retention = 96*segmentBytes, 0
}

// leaders waits until each shard is led by its preferred node, and lists these in the order of the shards.
func (w *world) leaders() (list []*machine) {
	w.await(patience, func() error {
		status, err := w.status(w.nodes)
		list = nil
		for _, s := range status.Shards {
			if s.Leader == "" || s.Leader != s.Preferred {
				return fmt.Errorf("%s is led by %q, not by %s", s.Name, s.Leader, s.Preferred)
			}
			list = append(list, w.node(s.Leader))
		}
		return err
	})
	return list
}

// playBrokenLink breaks the link between the leaders of the control shard and of another shard: both ways, then each way alone.
func (w *world) playBrokenLink() {
	for ways := range 3 {
		leaders := w.leaders()
		a, b := leaders[0], pick(w, leaders[1:]...)
		links := [][]*link{{w.link(a, b), w.link(b, a)}, {w.link(a, b)}, {w.link(b, a)}}[ways]
		w.logf("FAULT %d broken links between %s and %s", len(links), a.ip, b.ip)
		w.cutFor(links, func() { sleep(2 * readyLag) })
		w.logf("OVER")
		w.recover()
	}
}

// playNewLeaderDuringASnapshot moves the lead away from the sender of a snapshot, and floods the shard until the snapshot has arrived.
// The new leader must keep the log that the receiver needs afterwards.
func (w *world) playNewLeaderDuringASnapshot() {
	sender := w.node(must(w.status(w.nodes)).Shards[0].Leader)
	others := slices.DeleteFunc(slices.Clone(w.nodes), func(m *machine) bool { return m == sender })
	receiver, successor := others[0], others[1]
	up := receiver.down(receiver.crash)
	w.flood(w.shards[0])
	w.flood(w.shards[0])
	sleep(10 * time.Second)
	up()
	w.awaitStatus(sender, "sending a snapshot", func(s health.Status) bool { return len(s.Snapshots) > 0 })
	receiver.watch = func(line string) {
		if strings.Contains(line, cluster.ErrStranded.Error()) || strings.Contains(line, "has not got its snapshot") {
			w.violate("liveness", "%s needs a second snapshot: %s", receiver.ip, line)
		}
	}
	sender.watch = receiver.watch
	w.operate(func(ctx context.Context, o operator.Client) (string, error) {
		o.Shard = w.shards[0]
		return o.MoveLeader(ctx, successor.String(), false)
	})
	for receiver.ready() != nil {
		w.flood(w.shards[0])
		sleep(5 * time.Second)
	}
}

// playAbandonedDeletion sends a deletion to a frozen leader and hangs up. The operator repeats it elsewhere and creates the topic again.
// The thawed node must not delete the new topic.
func (w *world) playAbandonedDeletion() {
	const name = "recreated"
	deletion := func() *protocol.Command { return command(protocol.ReqDeleteTopicInBroker, nil, "topic", name) }
	w.await(patience, func() error { return w.createTopic(name, "") })
	m := w.leaders()[0]
	tool := must(w.dial(context.Background(), m.String()))
	check(refused(tool.Call(context.Background(), command(protocol.ReqGetTopicConfig, nil, "topic", name))))
	w.logf("FAULT frozen leader %s", m.ip)
	m.frozen++
	_, err := tool.Call(context.Background(), deletion())
	w.logf("the tool gives up: %v", err)
	tool.Close()
	w.await(patience, func() error { return w.askEveryBroker(deletion) })
	w.await(patience, func() error { return w.createTopic(name, "") })
	var queues []*queue
	for _, shard := range w.shards {
		q, c := w.newQueue(shard, name, 0), &client{w: w, shard: shard}
		w.await(patience, func() error { c.sendBurst(q); return unless(len(q.at) > 0, "%s accepts no send", q) })
		queues = append(queues, q)
	}
	m.frozen--
	w.logf("OVER")
	sleep(serviceLimit)
	for _, q := range queues {
		if a := (&client{w: w, shard: q.shard}).insist(q.command(protocol.ReqGetMaxOffset, "audit")); a.Code != protocol.RespSuccess || number(a, "offset") < len(q.at) {
			w.violate("message", "%s had %d acknowledged messages before %s thawed, and now ends at %q %s", q, len(q.at), m.ip, field(a, "offset"), a.Remark)
		}
	}
}

// playRestarts keeps a node away until it needs a slow snapshot of a shard. Then it restarts the others as soon as /readyz allows it.
func (w *world) playRestarts() {
	shard := pick(w, w.shards[1:]...)
	m := w.node(pick(w, w.voters[shard]...))
	up := m.down(m.terminate)
	w.flood(shard)
	sleep(readyLag)
	up()
	w.await(patience, m.ready)
	w.roll(nil)
}

// playLostFounder replaces the disk of a node at the moment when it begins to found a new shard.
func (w *world) playLostFounder() {
	shard := placement.Layout{}.Grow(w.shards[0], w.wanted+1).Shards[w.wanted].Name
	w.wanted, w.voters = w.wanted+1, nil
	go w.rebalanceOnce(w.wanted)
	founder := -1
	for end := time.Now().Add(patience); founder < 0; sleep(time.Millisecond) {
		founder = slices.IndexFunc(w.nodes, func(m *machine) bool { _, err := m.files.Stat(folder + "/" + shard); return err == nil })
		if passed(end) {
			w.violate("liveness", "no node founds %s", shard)
			w.finish()
		}
	}
	m := w.nodes[founder]
	w.logf("FAULT replaced disk at %s", m.ip)
	up := m.down(func() { m.kill(emptyDisk()) })
	sleep(w.between(0, 2*serviceLimit))
	up()
	w.await(patience, w.healthy)
	w.loadShards()
}

func (w *world) rebalanceOnce(shards int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	outcome, err := w.operator(pick(w, w.nodes...)).Rebalance(ctx, shards, false)
	w.logf("the operator is told %q, %v", outcome, err)
	return err
}

func (w *world) fullest() *machine {
	return slices.MaxFunc(w.nodes, func(a, b *machine) int { return int(a.volume.used - b.volume.used) })
}

// checkDiskUse requires that no disk is so full that it refuses sends, and returns the highest use.
func (w *world) checkDiskUse() int64 {
	m := w.fullest()
	if m.diskUse() >= diskStopUse {
		w.violate("disk", "%s is %d %% full, above disk-stop-use, with %d shards in the cluster", m.ip, m.diskUse(), w.wanted)
		w.finish()
	}
	w.Checked["disk use"]++
	return m.diskUse()
}

// playFillingDisks sends evenly to all shards, fast until a disk is nearly at disk-max-use, and then for long enough to fill the rest twice.
func (w *world) playFillingDisks() {
	filler := &send{queue: &queue{topic: floodTopic}, size: 16 << 10}
	var clients []*client
	for _, shard := range w.shards {
		clients = append(clients, &client{w: w, shard: shard})
	}
	for slow := 0; slow < 120; {
		for _, c := range clients {
			c.insist(filler.command(0))
		}
		if use := w.checkDiskUse(); slow == 0 && use < 75 {
			w.waves++
			continue
		}
		slow++
		sleep(time.Second)
	}
}

// playTooManyShards asks for the most shards on disks that are two thirds full. The command may refuse for lack of space; nothing may stop.
func (w *world) playTooManyShards() {
	for _, shard := range w.shards {
		w.flood(shard)
	}
	sleep(readyLag)
	w.capacity = w.fullest().volume.used * 3 / 2
	sleep(serviceLimit) // until the nodes have told each other
	before := w.wanted
	w.wanted, w.voters = placement.FewShards, nil
	switch err := w.rebalanceOnce(w.wanted); {
	case err == nil:
		w.checkDiskUse()
		w.loadShards()
	case strings.Contains(err.Error(), "disk"):
		w.wanted = before
	default:
		w.violate("operator", "adding shards neither succeeds nor names the disk: %v", err)
	}
	sleep(readyLag)
	w.checkDiskUse()
}

// playBackupAtADeposedLeader asks a leader for the end of the log just after it was cut off. It cannot know that end.
func (w *world) playBackupAtADeposedLeader() {
	m := w.node(must(w.status(w.nodes)).Leader)
	api := &apiclient.Client{Address: m.String(), AccessKey: "root", SecretKey: secret, Timeout: callTime, Dial: m.running.dial, AllowPlainSecrets: true}
	cut := func() error { return api.Do(context.Background(), http.MethodPost, "/backups/cut", struct{}{}, nil) }
	check(cut())
	w.cutFor(w.across(func(o *machine) bool { return o == m }), func() {
		if cut() == nil {
			w.violate("backup", "%s has named the end of the log without a majority", m.ip)
		}
	})
}

// playChangesAtADeposedLeader asks a leader for changes just after it was cut off. By its own state, each is unnecessary or impossible.
func (w *world) playChangesAtADeposedLeader() {
	m := w.node(must(w.status(w.nodes)).Leader)
	api := &apiclient.Client{Address: m.String(), AccessKey: "root", SecretKey: secret, Timeout: patience, Dial: m.running.dial, AllowPlainSecrets: true}
	group := map[string]string{"name": "billing"}
	check(api.Do(context.Background(), http.MethodPost, "/groups", group, nil))
	w.cutFor(w.across(func(o *machine) bool { return o == m }), func() {
		var requests sync.WaitGroup
		for route, body := range map[string]any{
			"POST /groups": group, "PATCH /groups/billing": map[string]bool{"consume": true}, "DELETE /topics/new": nil, "DELETE /users/new": nil,
		} {
			requests.Go(func() {
				method, path, _ := strings.Cut(route, " ")
				err := api.Do(context.Background(), method, path, body, nil)
				if p, ok := errors.AsType[*problem.Problem](err); !ok || p.Status != http.StatusServiceUnavailable {
					w.violate("operator", "%s has decided %s without a majority: %v", m.ip, route, err)
				}
			})
		}
		requests.Wait()
	})
}

// playSpoolOfARemovedNode keeps a node from asking the others about its removal, so it runs on. Nobody would deliver its spool.
func (w *world) playSpoolOfARemovedNode() {
	leader := w.node(must(w.status(w.nodes)).Leader)
	rest := slices.DeleteFunc(slices.Clone(w.nodes), func(o *machine) bool { return o == leader })
	m := pick(w, rest...)
	api := &apiclient.Client{Address: m.String(), AccessKey: "root", SecretKey: secret, Timeout: callTime, Dial: w.outside.dial, AllowPlainSecrets: true}
	topic := map[string]any{"name": "clicks", "attributes": map[string]string{"consistency": "available"}}
	check(api.Do(context.Background(), http.MethodPost, "/topics", topic, nil))
	sleep(readyLag) // until the node has the topic in its own replica
	send := func() error {
		sleep(serviceLimit)
		return api.Do(context.Background(), http.MethodPost, "/topics/clicks/messages", map[string]string{"body": "x"}, nil)
	}
	links := w.across(func(o *machine) bool { return o == m })
	w.cutFor(links, func() { check(send()) })
	w.recover()

	applied := false
	m.leaving, w.voters = true, nil
	m.watch = func(line string) {
		if !applied && strings.Contains(line, `"members changed"`) && strings.HasSuffix(strings.TrimSpace(line), "learners=[] outgoing=[]") {
			applied = true
			for _, l := range links {
				l.cut++
			}
		}
	}
	must(w.operator(leader).Remove(context.Background(), m.String(), false))
	if err := send(); !applied || err == nil || !strings.Contains(err.Error(), "is no member") {
		w.violate("spool", "%s has applied its removal: %t, and answers a send with: %v", m.ip, applied, err)
	}
	m.down(m.cutPower)
	w.nodes = slices.DeleteFunc(slices.Clone(w.nodes), func(o *machine) bool { return o == m })
}
