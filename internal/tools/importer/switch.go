package importer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/message"
)

// Switch is the plan for moving the clients of one broker to MetaQ.
type Switch struct {
	State   importing.Import
	Ordered []string // the topics whose sends must keep their order
	Lag     int64    // messages that are still to be copied
	Slaves  []string
	Notes   []string

	// Settle is how long the offsets must stay the same after the consumers are stopped. Quiet is how long nothing new may reach the old broker.
	Settle, Quiet time.Duration
}

// maxBlockedTopics is how many ordered topics the state of an import lists by name. With more, all topics are blocked.
const maxBlockedTopics = 200

// PlanSwitch finds out what a switch would do, and changes nothing. ordered are topics that count as ordered in any case.
// Unless anonymous is set, it refuses a switch that would let in clients which the broker refuses.
func (im *Importer) PlanSwitch(ctx context.Context, shard string, ordered []string, anonymous bool) (*Switch, error) {
	found, err := Select(ctx, im.Target, shard)
	if err != nil {
		return nil, err
	}
	s := &Switch{State: found[0], Ordered: found[0].Held}
	now, err := im.registered(ctx, shard)
	if err != nil {
		return nil, err
	}
	s.Slaves = slavesOf(now, &s.State)
	if s.State.Phase.Serves() {
		return s, nil
	}
	if now.Address == "" {
		return nil, fmt.Errorf("the name servers know no master of %s: start it, or make a slave the master", shard)
	}
	s.State.Address, s.Slaves = now.Address, now.Slaves
	j, p := im.newJob(s.State, nil), BrokerPlan{Source: s.State.Source, Phase: s.State.Phase, slaves: s.Slaves}
	var findings Findings
	if err := j.examine(ctx, &p, &findings); err != nil {
		return nil, err
	}
	if p.readsSlaves() {
		findings.block("consumers may read from the slaves of %s, and would stay there: set slaveReadEnable=false on the master and its slaves", shard)
	}
	if p.opens != "" && anonymous {
		findings.remark("%s", p.opens)
	} else if p.opens != "" {
		findings.block("%s, or switch with --allow-anonymous", p.opens)
	}
	var status health.Status
	if err := im.Target.Do(ctx, http.MethodGet, "/cluster", nil, &status); err != nil {
		return nil, err
	}
	findings.checkNodes(&status, false)
	if err := findings.Err(); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(ordered, func(topic string) bool { return !j.moves(topic) }); i >= 0 {
		return nil, fmt.Errorf("--ordered: %s has no topic %s", shard, ordered[i])
	}
	s.Ordered, err = j.orderedTopics(ctx, slices.Concat(s.Ordered, ordered), &findings)
	s.Lag, s.Notes = p.Lag, findings.Notes
	return s, err
}

// slavesOf leaves out the old master, which a 4.x name server lists as a slave after the switch.
func slavesOf(b *source.Broker, state *importing.Import) []string {
	return slices.DeleteFunc(slices.Clone(b.Slaves), func(address string) bool { return address == state.Address })
}

// orderedTopics adds to some topics those that are declared or consumed as ordered.
func (j *job) orderedTopics(ctx context.Context, topics []string, f *Findings) ([]string, error) {
	offsets, err := j.broker.Offsets(ctx)
	if err != nil {
		return nil, err
	}
	for s := range offsets {
		if j.catalog.Groups.SubscriptionGroupTable[s.Group].ConsumeMessageOrderly {
			topics = append(topics, s.Topic)
		}
	}
	for name, t := range j.topics {
		if t.Order || t.Attributes["message.type"] == "FIFO" {
			topics = append(topics, name)
		}
	}
	consumed, silent, err := j.broker.OrderlyTopics(ctx, j.groupNames())
	if len(silent) > 0 {
		f.remark("the consumers of these groups do not say whether they are orderly, so their topics count as ordered: %s", Some(silent))
	}
	topics = slices.DeleteFunc(append(topics, consumed...), func(name string) bool { return name != "*" && !j.moves(name) || message.IsRetryTopic(name) })
	slices.Sort(topics)
	return slices.Compact(topics), err
}

// Run switches the broker, or goes on with a switch. It returns when the old broker is not needed any more.
func (im *Importer) Run(ctx context.Context, s *Switch) error {
	return im.persist(ctx, s.State, func(ctx context.Context, j *job) error {
		if !j.state.Phase.Serves() {
			if err := j.followMaster(ctx); err != nil {
				return err
			}
		}
		if err := j.readRuntime(ctx); err != nil {
			return err
		}
		if !j.state.Phase.Serves() {
			if err := j.cutOver(ctx, s); err != nil {
				return err
			}
		}
		if j.state.Phase == importing.Moved {
			return nil
		}
		if err := j.retire(ctx); err != nil {
			return err
		}
		if err := j.releaseUsers(ctx); err != nil {
			return err
		}
		return j.sweep(ctx, s.Quiet)
	})
}

// cutOver stops the broker's consumers, copies the rest, and opens the shard. A consumer that read beyond the copy would skip the shard's messages
// at those offsets.
func (j *job) cutOver(ctx context.Context, s *Switch) error {
	blocked := append([]string{}, s.Ordered...)
	if len(blocked) > maxBlockedTopics {
		blocked = []string{"*"}
	}
	if err := j.copyCatalog(ctx); err != nil {
		return err
	}
	if err := j.copyMessages(ctx, nil); err != nil { // while the consumers still work
		return err
	}
	if err := j.copyUsers(ctx); err != nil {
		return err
	}
	j.Say("%s: stopping its consumers", j.state.Shard)
	if err := j.change(ctx, imports.ImportChange{Phase: importing.Switching, Held: &blocked}); err != nil {
		return err
	}
	if err := j.stopConsumers(ctx); err != nil {
		return err
	}
	offsets, err := j.settledOffsets(ctx, s.Settle)
	if err == nil {
		err = j.stopConsumers(ctx) // those of groups that are new meanwhile
	}
	if err == nil {
		err = j.awaitIndexed(ctx)
	}
	if err == nil {
		err = j.copyMessages(ctx, nil)
	}
	if err != nil {
		return err
	}
	_, sealed, err := j.contents(ctx)
	if err == nil && !sealed {
		_, err = j.putOffsets(ctx, offsets, false)
	}
	if err == nil {
		err = j.copyUsers(ctx)
	}
	if err == nil {
		err = j.followMaster(ctx) // a master may become a slave without a restart
	}
	if err != nil {
		return err
	}
	j.Say("%s: opening the shard; this cannot be undone", j.state.Shard)
	return j.change(ctx, imports.ImportChange{Phase: importing.Sweeping})
}

// stopConsumers disables the groups that MetaQ has a copy of.
func (j *job) stopConsumers(ctx context.Context) error {
	if err := j.copyCatalog(ctx); err != nil {
		return err
	}
	return j.broker.SetConsume(ctx, j.groups(), false)
}

// settlePeriods bounds the wait for offsets: a slow consumer may work through its buffer for long.
const settlePeriods = 5

// settledOffsets waits until the consumers have committed what they had fetched.
func (j *job) settledOffsets(ctx context.Context, settle time.Duration) (offsets map[source.Subscription]map[int32]int64, err error) {
	for began, changed := time.Now(), time.Now(); ; {
		now, err := j.broker.Offsets(ctx)
		if err != nil {
			return nil, err
		}
		maps.DeleteFunc(now, func(s source.Subscription, _ map[int32]int64) bool { return definitions.IsSystemGroup(s.Group) })
		if !reflect.DeepEqual(now, offsets) {
			offsets, changed = now, time.Now()
		}
		if time.Since(changed) >= settle || time.Since(began) >= settlePeriods*settle {
			return offsets, nil
		}
		period.Sleep(ctx, min(followPause, settle))
	}
}

// awaitIndexed returns when the broker's queues have all that its log has now.
func (j *job) awaitIndexed(ctx context.Context) error {
	for {
		if err := j.readRuntime(ctx); err != nil || j.runtime.Indexed {
			return err
		}
		period.Sleep(ctx, sweepPause)
	}
}

// routeTime is how long the name servers may take to name the shard.
const routeTime = 30 * time.Second

// inFlightTime is an upper bound on the duration of a send that the broker admitted before it was fenced.
const inFlightTime = time.Second

// retire fences the old broker's ordered topics, takes over their last messages, and lets the shard take their sends.
func (j *job) retire(ctx context.Context) error {
	if err := j.takeName(ctx); err != nil {
		return err
	}
	if err := j.retireSlaves(ctx); err != nil {
		return err
	}
	if err := j.readCatalog(ctx); err != nil {
		return err
	}
	var ordered []protocol.TopicConfig
	for name, t := range j.topics {
		if j.state.Blocked().Covers(name) {
			ordered = append(ordered, t)
		}
	}
	if err := j.broker.MarkOrdered(ctx, ordered); err != nil {
		return err
	}
	if err := j.broker.Retire(ctx); err != nil {
		return err
	}
	if err := j.stopConsumers(ctx); err != nil || len(j.state.Held) == 0 {
		return err
	}
	if err := j.sweepAfterFence(ctx); err != nil {
		return err
	}
	return j.change(ctx, imports.ImportChange{Held: &[]string{}})
}

func (j *job) retireSlaves(ctx context.Context) error {
	now, err := j.registered(ctx, j.state.Shard)
	for _, address := range slavesOf(now, &j.state) {
		if err == nil {
			err = j.Source.Broker(j.state.Shard, j.state.Cluster, address).RefuseReads(ctx)
		}
	}
	return err
}

// takeName returns when the old broker cannot get its name back. A 4.x broker does with each change of a topic. If it became a slave then, the name
// would have no master for a while, and producers would give their order keys to the queues of other brokers.
func (j *job) takeName(ctx context.Context) error {
	if err := j.awaitRoutes(ctx); err != nil || !j.runtime.IsVersion4() {
		return err
	}
	if err := j.broker.Demote(ctx); err != nil {
		return err
	}
	period.Sleep(ctx, inFlightTime) // it may be registering as the master
	return j.awaitRoutes(ctx)
}

// awaitRoutes returns when no name server has the old broker as the master.
func (j *job) awaitRoutes(ctx context.Context) error {
	began := time.Now()
	for _, nameserver := range j.state.Nameservers {
		for {
			brokers, err := j.Source.BrokersAt(ctx, nameserver)
			if err != nil {
				return err
			}
			i := slices.IndexFunc(brokers, func(b *source.Broker) bool { return b.Name == j.state.Shard })
			if i >= 0 && brokers[i].Address != "" && brokers[i].Address != j.state.Address {
				j.Say("%s: the name server %s sends clients to %s", j.state.Shard, nameserver, brokers[i].Address)
				break
			}
			if time.Since(began) > routeTime {
				return fmt.Errorf("the shard has not registered with the name server %s: see the log of its leader", nameserver)
			}
			period.Sleep(ctx, sweepPause)
		}
	}
	return nil
}

// Abandon ends an import that is not switched. If a switch has stopped the broker's consumers, it lets them go on.
func (im *Importer) Abandon(ctx context.Context, state importing.Import) error {
	if state.Phase == importing.Switching {
		now, err := im.registered(ctx, state.Shard)
		if err != nil {
			return err
		}
		state.Address = cmp.Or(now.Address, state.Address)
		j := im.newJob(state, nil)
		var copied definitions.Set
		if err := j.readCatalog(ctx); err != nil {
			return err
		}
		if err := im.Target.Do(ctx, http.MethodGet, "/definitions", nil, &copied); err != nil {
			return err
		}
		enabled := map[string]bool{}
		for _, g := range copied.Groups {
			enabled[g.Name] = g.Entry().ConsumeEnable
		}
		groups := slices.DeleteFunc(j.groups(), func(g protocol.SubscriptionGroupConfig) bool { return !enabled[g.GroupName] })
		if err := j.broker.SetConsume(ctx, groups, true); err != nil {
			return err
		}
	}
	return im.Target.Do(ctx, http.MethodPost, Path(state.Shard, "/abandon"), nil, nil)
}
