package sim

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/salvage"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

const takeoverLimit = 30 * time.Second

// playTakeover cuts a standby of learners off, one node after the other, while the voters go on serving. Then the standby takes over, and the
// voters' folders are salvaged. The audit requires each acknowledged message, timer and committed transaction once.
func (w *world) playTakeover() {
	old, standby := w.nodes, w.addStandby()
	if _, err := w.operator(standby[0]).Takeover(context.Background(), "", false); err == nil {
		w.violate("takeover", "it is not refused while all voters are in reach")
	}
	horizon, links := w.now()-2*time.Second, []*link{}
	for _, s := range standby {
		for _, m := range old {
			for _, l := range []*link{w.link(s, m), w.link(m, s)} {
				l.cut, links = l.cut+1, append(links, l)
			}
		}
		sleep(w.between(0, time.Second))
	}
	sleep(w.between(10*time.Second, 20*time.Second))
	w.quiet = true
	w.writers.Wait()
	var ups []func()
	for _, m := range old {
		ups = append(ups, m.down(m.crash))
	}
	sleep(4 * callTime) // for answers that are under way
	read := w.forgetOffsets(horizon)
	sleep(4 * callTime) // for pulls at forgotten offsets
	w.nodes, w.voters = standby, nil
	w.takeOver()
	w.salvage(old)
	for q, offset := range read {
		w.checkRewind(w.ledger.queues[q], offset)
	}
	for _, l := range links {
		l.cut--
	}
	for i, m := range old {
		m.fenced, m.peers = true, slices.Concat(old, standby)
		ups[i]()
	}
	w.await(serviceLimit, func() error {
		return unless(!slices.ContainsFunc(old, func(m *machine) bool { return m.held == 0 }), "a node of the old cluster is not fenced")
	})
}

// addStandby returns when three learners have all shards.
func (w *world) addStandby() (standby []*machine) {
	old := w.nodes
	for range 3 {
		standby = append(standby, w.newMachine())
	}
	for _, m := range standby {
		m.learner, m.peers = true, slices.Concat(old, standby)
		m.start()
	}
	w.await(patience, func() error {
		s, err := w.status(old)
		return cmp.Or(err, unless(!slices.ContainsFunc(s.Shards, func(s health.ShardStatus) bool {
			return len(s.Nodes) < 6 || slices.ContainsFunc(s.Nodes, func(n health.NodeStatus) bool { return !n.Up || n.CatchingUp })
		}), "the standby is not whole: %+v", s))
	})
	sleep(serviceLimit)
	return standby
}

// forgetOffsets is [ledger.forgive] for a salvage, which brings back messages, but not their offsets. It returns how far each queue was read.
func (w *world) forgetOffsets(horizon time.Duration) (read []int) {
	var fates []fate
	for _, s := range w.ledger.sends {
		fates = append(fates, s.fate)
	}
	for _, q := range w.ledger.queues {
		read = append(read, q.read)
	}
	w.ledger.forgive(horizon)
	for i, s := range w.ledger.sends {
		s.fate = fates[i]
	}
	return read
}

// takeOver may crash a survivor in the middle of it.
func (w *world) takeOver() {
	began := time.Now()
	if m := pick(w, w.nodes...); w.oneIn(2) {
		check(w.apiAt(m).Do(context.Background(), http.MethodPost, "/cluster/takeover", struct{}{}, nil))
	} else {
		must(w.operator(m).Takeover(context.Background(), "", false))
	}
	if m := pick(w, w.nodes...); !w.oneIn(3) {
		sleep(w.between(0, 500*time.Millisecond))
		m.midWrite(m.crash)
		m.start()
		w.Faults["crash in a takeover"]++
	}
	w.await(takeoverLimit, func() error {
		s, err := w.status(w.nodes)
		return cmp.Or(err, unless(len(s.Takeovers) == 1 && s.Takeovers[0].Complete, "the takeover is not complete: %+v", s))
	})
	w.logf("the takeover took %s", time.Since(began))
	w.await(patience, w.healthy)
	w.Checked["takeover"]++
}

// salvage reads each folder twice, while a node of the new cluster crashes.
func (w *world) salvage(old []*machine) {
	for i, m := range slices.Concat(old, old) {
		if victim := pick(w, w.nodes...); i == 0 {
			go func() {
				victim.midWrite(victim.crash)
				victim.start()
			}()
		}
		w.await(patience, func() error {
			plan, err := salvage.Prepare(context.Background(), w.apiAt(pick(w, w.nodes...)), must(salvage.OpenFolder(m.files, folder)))
			if err != nil {
				return err
			}
			if check(plan.CheckGaps()); i >= len(old) && plan.Messages() > 0 {
				w.violate("salvage", "%d messages of %s are left for a second run", plan.Messages(), m.ip)
			}
			w.Checked["salvaged"] += int(plan.Messages())
			return plan.Run(context.Background(), func(string, int64) {})
		})
	}
	if w.Checked["salvaged"] == 0 {
		w.violate("salvage", "the old cluster had nothing behind the fork")
	}
	w.await(patience, w.healthy)
}

// checkRewind comes with an offset of the old cluster. If the queue had not reached that at the fork, other messages lie below it now.
func (w *world) checkRewind(q *queue, offset int) {
	if q.topic != mainTopic || q.id != 0 {
		return
	}
	c := &client{w: w, shard: q.shard}
	defer c.close()
	const subscribe = 4
	a := c.insist(q.command(protocol.ReqPullMessage, "latecomer", "queueOffset", offset, "maxMsgNums", 1, "sysFlag", subscribe,
		"suspendTimeoutMillis", 0, "commitOffset", 0, "subscription", "*", "subVersion", 0, "expressionType", "TAG"))
	if number(a, "nextBeginOffset") >= offset {
		w.violate("position", "a consumer that has read %s up to %d in the old cluster is not sent back: code %d", q, offset, a.Code)
	}
	w.Checked["rewind"]++
}

// apiAt calls the HTTP API of a node as the first user of [withUsers].
func (w *world) apiAt(m *machine) *apiclient.Client {
	return &apiclient.Client{Address: m.String(), AccessKey: "root", SecretKey: "secret", Timeout: time.Minute, Dial: w.outside.dial}
}
