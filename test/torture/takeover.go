package torture

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/tools/salvage"
)

func init() {
	register(feature{
		name: "takeover", rare: true, traits: Exclusive | Retires | MovesShards | LosesData | Forks,
		prepare: prepareTakeover, change: takeOver, conclude: removeStandby,
	})
}

func prepareTakeover(a *actor) bool {
	if !addStandby(a) {
		return false
	}
	if statement, err := a.operatorAt(stateOf[standby](a).nodes[0]).Takeover(a.ctx, "", true); a.breaks("takeover", err == nil, noExcuse) {
		a.fail("takeover", nil, "it is not refused while all voters are in reach: %s", statement)
	}
	return true
}

// drill is the loss of the active region, and the steps of the manual after it.
type drill struct {
	*actor
	*standby
	asked  string            // the standby node that gets all commands
	starts map[string]func() // of the nodes that are down
	record takeover.Takeover
}

func takeOver(a *actor) {
	d := &drill{actor: a, standby: stateOf[standby](a), starts: map[string]func(){}}
	d.asked = pick(a.random, d.nodes...)
	for _, node := range a.cluster.Nodes() {
		defer a.cluster.AllowExit(node)() // it may be fenced
	}
	_ = a.record(a.operation("by "+d.asked), func() error { // each step reports its failure
		d.loseRegion()
		if !d.takeOver() || !d.stopFormerNodes() || !d.salvage() || !d.deleteAdoptedTemporaryQueues() {
			return errPending
		}
		for _, node := range d.former() {
			if _, err := server.RejoinOn(a.cluster.Folder(node)); err != nil {
				a.fail("takeover", nil, "%s cannot rejoin: %v", node, err)
			}
			d.starts[node]()
		}
		return nil
	})
}

// loseRegion lets the active region serve alone for a while, and then ends it node by node.
func (d *drill) loseRegion() {
	defer d.cluster.Isolate(d.nodes)()
	cut := d.now()
	period.Sleep(d.ctx, d.upTo(12*time.Second))
	for _, node := range d.actives {
		d.starts[node] = d.cluster.Kill(node)
		period.Sleep(d.ctx, d.upTo(3*time.Second))
	}
	d.checkLag(cut)
}

// checkLag requires that the standby does not report less lag than it has, because the operator decides by that.
func (d *drill) checkLag(cut time.Duration) {
	const margin = 2 * time.Second
	period.Sleep(d.ctx, margin)
	status, _ := d.statusAt(d.asked) // it has no standby after an error
	if len(status.Standby) == 0 || status.Standby[0].LagUnknown {
		return
	}
	copied := d.now() - time.Duration(status.Standby[0].LagSeconds*float64(time.Second)) - margin
	d.inspect(func(c *checker) { c.checkCopiedUntil(d.asked, cut, copied) })
}

// checkCopiedUntil judges the claim of a standby node that it has all sends up to a time, although it was cut off at another.
func (c *checker) checkCopiedUntil(node string, cut, copied time.Duration) {
	missing := timeline(c.events).where(func(e *event) bool { return e.kind == sent && e.place.known() && e.start > cut && e.end < copied })
	delayed := c.faults.during(cut, forever).where(func(e *event) bool { return e.note == node && mayDeposeLeader(e) })
	why := cmp.Or(shiftedClock.when(c.clockShifts.shift(cut, forever) > max(copied-cut, 0)), lateRequest.when(delayed != nil))
	if c.breaks("loss", missing != nil, why) {
		c.violate("loss", nil, []*message{missing[0].message}, "the standby lacks %s, and reports that it has all up to %.3f", missing[0].message, copied.Seconds())
	}
}

// takeOver gives the command when the whole standby is in reach, and waits for its end.
func (d *drill) takeOver() bool {
	earlier, begun := -1, false
	return d.until("take over", func() error {
		status, err := d.statusAt(d.asked)
		if err != nil {
			return err
		}
		if earlier < 0 {
			earlier = len(status.Takeovers)
		}
		if len(status.Takeovers) > earlier {
			if d.record = status.Takeovers[earlier]; d.record.Complete {
				return nil
			}
		} else if !begun && !slices.ContainsFunc(status.Nodes, func(n health.NodeStatus) bool { return n.Standby && !n.Up }) {
			ctx, cancel := context.WithTimeout(d.ctx, commandTime)
			defer cancel()
			statement, err := d.operatorAt(d.asked).Takeover(ctx, "", false)
			d.log("%s is told %q, %v", d.name, statement, err)
			begun = err == nil
		}
		return fmt.Errorf("the takeover is not complete: %+v", status)
	})
}

// former returns the nodes that are no survivors.
func (d *drill) former() []string {
	return slices.DeleteFunc(d.cluster.Nodes(), func(node string) bool {
		return slices.ContainsFunc(d.record.Nodes, func(n takeover.Node) bool { return n.Address == node })
	})
}

// stopFormerNodes may first let one of them return, which has to be fenced.
func (d *drill) stopFormerNodes() bool {
	fenced := true
	node := pick(d.random, d.actives...)
	if d.oneIn(2) {
		d.starts[node]()
		delete(d.starts, node)
		fenced = d.until("fence "+node, func() error {
			status, err := d.statusAt(d.asked)
			if err == nil && !slices.ContainsFunc(status.Takeovers, func(t takeover.Takeover) bool { return t.From == d.record.From && slices.Contains(t.Fenced, node) }) {
				return fmt.Errorf("%+v", status.Takeovers)
			}
			return err
		})
	}
	for _, node := range d.former() {
		if d.starts[node] == nil {
			d.starts[node] = d.cluster.Kill(node)
		}
	}
	for _, fork := range d.record.Forks {
		d.recordLoss(fork.Shard, fork.Written, d.record.Time, "")
		if !fork.Committed.IsZero() {
			d.recordLoss(fork.Shard, fork.Committed, fork.Written, uncommitted)
		}
	}
	return fenced
}

// deleteAdoptedTemporaryQueues deletes the topics and groups of temporary queues that the takeover has reported as taken from other shards.
func (d *drill) deleteAdoptedTemporaryQueues() bool {
	api := d.administratorAPI()
	api.Address, api.Timeout = d.asked, commandTime
	for _, topic := range slices.DeleteFunc(slices.Clone(d.record.Adopted), func(name string) bool { return !isTemporaryQueue(name) }) {
		for _, path := range []string{"/groups/" + url.PathEscape(topic) + "?topics=true", "/topics/" + url.PathEscape(topic)} {
			d.log("%s deletes the adopted %s", d.name, path)
			if !d.until("delete "+path, func() error {
				return ignoreStatus(api.Do(d.ctx, http.MethodDelete, path, nil, nil), http.StatusNotFound)
			}) {
				return false
			}
		}
	}
	return true
}

// salvage reads each folder twice. A folder with gaps waits for the second round, in which the others must have nothing left.
func (d *drill) salvage() bool {
	api := d.administratorAPI()
	api.Address, api.Timeout = d.asked, commandTime
	done := map[string]bool{}
	for i, node := range slices.Repeat(d.former(), 2) {
		if !d.until("salvage "+node, func() error {
			folder, err := salvage.OpenFolder(d.cluster.Folder(node))
			if err != nil {
				return err
			}
			plan, err := salvage.Prepare(d.ctx, api, folder)
			if err != nil || i < len(d.former()) && plan.CheckGaps() != nil {
				return err
			}
			if done[node] && d.breaks("takeover", plan.Messages() > 0, noExcuse) {
				d.fail("takeover", nil, "a salvage of %s has left %d messages for a second one", node, plan.Messages())
			}
			d.log("%s salvages %d messages and a spool of %d from %s", d.name, plan.Messages(), plan.Spooled, node)
			err = plan.Run(d.ctx, func(string, int64) {})
			done[node] = err == nil
			return err
		}) {
			return false
		}
	}
	return true
}
