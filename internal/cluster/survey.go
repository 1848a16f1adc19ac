package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/cluster/diskspace"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/message"
)

const (
	// surveyTime is how long a node may take to report its state.
	surveyTime = 2 * time.Second
	// maxSkew is how far clocks may be apart without a warning.
	maxSkew = 5 * time.Second
)

var (
	errStarting  = errors.New("it is starting, or waits for the other nodes")
	errNoReplica = errors.New("its replica of the shard is not open yet")
	errForeign   = errors.New("it belongs to another cluster: correct --join, or keep its data folder and start it with a new one")
	errReplaced  = errors.New("a node with another data folder has its address now")
)

const kafkaPort = "kafka"

// state is what a node reports about itself to other nodes.
type state struct {
	noderecord.Record
	Process string    `json:"process"`
	Version string    `json:"version"`
	Join    []string  `json:"join"`
	Shared  Shared    `json:"shared"`
	HasData bool      `json:"hasData"`
	Clock   time.Time `json:"clock"`

	Ports map[string]noderecord.ShardRecord `json:"ports,omitempty"` // Options.Ports
	Kafka noderecord.ShardRecord            `json:"kafka,omitzero"`  // repeats one of Ports for nodes of 29aaa797, which have only this field

	WantedShards int `json:"wantedShards,omitempty"` // Options.Shards

	Disk    *diskspace.Disk     `json:"disk,omitempty"`    // only in the answer to wire.OpState
	Lags    []health.StandbyLag `json:"lags,omitempty"`    // likewise
	Foreign []string            `json:"foreign,omitempty"` // likewise

	LayoutVersion uint64 `json:"layoutVersion,omitempty"`

	replicaState                         // of the control shard, once that is open
	Replicas     map[string]replicaState `json:"replicas,omitempty"` // of all shards that are open
	Copied       map[string]int64        `json:"copied,omitempty"`
	Snapshots    []health.SnapshotStatus `json:"snapshots,omitempty"` // that it sends
	Stopping     bool                    `json:"stopping,omitempty"`

	Failed   map[string]string         `json:"failed,omitempty"`   // why replicas are closed, by shard
	Hears    []uint64                  `json:"hears,omitempty"`    // the nodes whose states arrive, and itself
	Encrypts []uint64                  `json:"encrypts,omitempty"` // those of them whose states arrive over TLS
	Leaders  map[string]leaderEndpoint `json:"leaders,omitempty"`  // see relayedLeaders
}

// replicaState is what a node reports about one of its replicas.
type replicaState struct {
	Full     bool   `json:"full,omitempty"`     // its disk takes no writes
	Refusing bool   `json:"refusing,omitempty"` // see Options
	Term     uint64 `json:"term"`
	Leader   uint64 `json:"leader"`
	Leading  bool   `json:"leading"` // and it has applied what earlier leaders left
	InDoubt  bool   `json:"inDoubt"`
	progress
	Voters   []uint64 `json:"voters"`
	Learners []uint64 `json:"learners"`
	Outgoing []uint64 `json:"outgoing"`
	LastTerm uint64   `json:"lastTerm,omitempty"` // of its last entry
	Trailing []uint64 `json:"trailing,omitempty"` // of a leader: the members that are not in sync
	Voteless bool     `json:"voteless,omitempty"` // the layout keeps it as a learner
	Stopped  string   `json:"stopped,omitempty"`  // why the shard takes no more entries; the replica is closed seconds later

	// DamagedBytes are those of its log that are known to be damaged. LostBytes of them are on no replica, and the others wait for repair.
	DamagedBytes int64 `json:"damagedBytes,omitempty"`
	LostBytes    int64 `json:"lostBytes,omitempty"`
	Unrepaired   bool  `json:"unrepaired,omitempty"` // some have waited for maxRepairTime

	Pins []message.Position `json:"pins,omitempty"` // see [shard.Shard.SnapshotPins]
}

func (n *Node) state() *state {
	o := &n.opts
	s := &state{
		Record: *n.record.Load(), Process: n.process, Version: o.Version, Join: n.joinAddresses(), Shared: n.shared(), HasData: o.HasData, Clock: time.Now(),
		replicaState: n.control.state(), Stopping: n.stopping.Load(), WantedShards: o.Shards, Ports: o.Ports, Kafka: o.Ports[kafkaPort],
	}
	s.Replicas = map[string]replicaState{n.control.name: s.replicaState}
	for _, r := range n.attached() {
		if r != n.control {
			s.Replicas[r.name] = r.state()
		}
	}
	if len(s.Voters) > 0 {
		l := o.Layout()
		s.markVoteless(l)
		s.LayoutVersion = l.Version
	}
	s.Failed, s.Hears, s.Leaders = n.Failures(), n.heard(), n.view.Load().relayedLeaders(s.Shards)
	s.Encrypts, s.Snapshots = n.view.Load().encryptedPeers(), n.snapshots.Progress()
	n.mu.Lock()
	defer n.mu.Unlock()
	s.Copied = maps.Clone(n.copied)
	return s
}

func (r *Replica) state() (s replicaState) {
	if sh := r.shard.Load(); sh != nil {
		led := sh.LeadingTerm() // before the members, which are then at least those of its beginning
		now := sh.Status()
		s.Term, s.Leader, s.InDoubt, s.Applied, s.Full = now.Term, now.Leader, now.InDoubt, int64(sh.Applied()), sh.Full()
		s.LogStart, s.LogEnd = int64(sh.Log().Start()), int64(sh.Log().Tail())
		damage := sh.Log().Health()
		s.DamagedBytes, s.LostBytes = damage.PendingBytes+damage.LostBytes, damage.LostBytes
		s.Unrepaired = damage.PendingBytes > 0 && time.Since(damage.PendingSince) >= maxRepairTime
		s.Saved = sh.Log().SavedBytes()
		s.Refusing = r.node.opts.Refusing != nil && r.node.opts.Refusing()
		s.Leading = led == now.Term && now.Leader == r.node.Self().ID
		s.Voters, s.Learners, s.Outgoing = now.Voters, now.Learners, now.Outgoing
		s.LastTerm, s.Trailing, s.Pins = now.LastTerm, sh.Trailing(), sh.SnapshotPins()
		if err := sh.Failure(); err != nil {
			s.Stopped = err.Error()
		}
	}
	return s
}

// replica returns the state of the node's replica of a shard; the zero value if the replica is not open.
func (s *state) replica(shard string) replicaState { return s.Replicas[shard] }

// opening reports whether the node has data of a shard that it has not opened yet. The control shard is opened first.
func (s *state) opening(shard string) bool {
	if len(s.Voters) == 0 {
		return s.HasData
	}
	_, open := s.Replicas[shard]
	return s.Shards[shard].Held && !open && s.Failed[shard] == ""
}

// opensAny reports whether the node has data of any shard that it has not opened yet.
func (s *state) opensAny() bool {
	return s.opening("") || slices.ContainsFunc(slices.Collect(maps.Keys(s.Shards)), s.opening)
}

// errOpening refuses a recovery that would give up the log of a node that has just been started.
func errOpening(address string) error {
	return fmt.Errorf("%s is starting and has not opened its logs yet, so nothing was changed. Repeat the command in a moment, or stop that node to go on without it", address)
}

// forShard returns the state with the embedded replicaState of the given shard instead of the control shard.
func (s *state) forShard(shard string) *state {
	other := *s
	other.replicaState = s.replica(shard)
	return &other
}

func (s replicaState) members() []uint64 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Voters, s.Learners, s.Outgoing))))
}

func (s replicaState) has(id uint64) bool {
	return slices.Contains(s.Voters, id) || slices.Contains(s.Learners, id) || slices.Contains(s.Outgoing, id)
}

// surveyResult is the state of the node at an address, or the error of polling that node.
type surveyResult struct {
	state
	address string
	err     error         // why there is no state
	skew    time.Duration // by which its clock differs at least
}

// allAddresses lists all addresses at which members may be.
func (n *Node) allAddresses() []string {
	addresses := slices.Clone(n.joinAddresses())
	for _, m := range n.record.Load().Known {
		addresses = append(addresses, m.Address)
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// survey polls the nodes at the addresses for their states, concurrently.
func (n *Node) survey(ctx context.Context, addresses ...string) []surveyResult {
	ctx, cancel := context.WithTimeout(ctx, surveyTime)
	defer cancel()
	found := make([]surveyResult, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() {
			s, begun := &found[i], time.Now()
			s.address = address
			if s.err = n.peerAt(address).Call(ctx, wire.Request{Op: wire.OpState}, &s.state); s.err == nil {
				s.skew = skew(begun, s.Clock, time.Now())
			} else if e, ok := errors.AsType[*net.OpError](s.err); ok {
				s.err = fmt.Errorf("no answer: %w", e.Err) // without the local port, so that it is the same each time
			}
		})
	}
	asking.Wait()
	return found
}

// surveyMembers polls the members that a state lists, and returns the results by node ID.
func (n *Node) surveyMembers(ctx context.Context, own *state) map[uint64]surveyResult {
	ids, found, l := own.members(), map[uint64]surveyResult{}, n.opts.Layout()
	var addresses []string
	for _, id := range ids {
		m, _ := own.Find(id)
		addresses = append(addresses, m.Address)
	}
	for i, s := range n.survey(ctx, addresses...) {
		if s.err = n.obstacle(&s); s.err == nil && s.Self.ID != ids[i] {
			s.err = errReplaced
		}
		s.dropSuperseded(l)
		found[ids[i]] = s
	}
	return found
}

// skew returns the least difference between a peer's clock and the local clock, given that the peer read its clock between asked and
// answered.
func skew(asked, clock, answered time.Time) time.Duration {
	return max(0, asked.Sub(clock), clock.Sub(answered))
}

// obstacle returns the reason why this node cannot work with a surveyed node, or nil.
func (n *Node) obstacle(s *surveyResult) error {
	switch ours := n.record.Load().Cluster; {
	case s.err != nil:
		return s.err
	case s.Cluster != "" && s.Cluster != ours:
		return errForeign
	case len(s.Voters) == 0:
		return errStarting
	}
	return n.check(s.Self, s.Shared)
}

func (s replicaState) checkDisk() error {
	if s.Full {
		return errors.New("its disk is full or read-only: make room, then it goes on by itself")
	}
	if s.Refusing {
		return errors.New("its disk is above disk-stop-use: make room, and see metaq topic holders")
	}
	return nil
}

func (s replicaState) checkDamage() error {
	switch {
	case s.DamagedBytes > s.LostBytes:
		return fmt.Errorf("%d damaged bytes of its log wait for an intact copy: start the nodes that are down, and check the disk", s.DamagedBytes-s.LostBytes)
	case s.LostBytes > 0:
		return fmt.Errorf("%d bytes of its log are damaged on all replicas, and the messages in them are lost: check the disks", s.LostBytes)
	}
	return nil
}

func (s *surveyResult) checkClock() error {
	if s.skew <= maxSkew {
		return nil
	}
	return fmt.Errorf("its clock is %s apart, by which delays and retention shift when the lead moves: synchronize the clocks", s.skew.Round(maxSkew))
}

// report logs what is wrong with a node, when that changes.
func (n *Node) report(address string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch before := n.problems[address]; {
	case errors.Is(err, context.Canceled), errors.Is(err, errStarting):
	case err == nil && before != "":
		delete(n.problems, address)
		n.opts.Log.Info("a node is in order", "node", address)
	case err != nil && before != err.Error():
		n.problems[address] = err.Error()
		n.opts.Log.Warn("a node is not in order", "node", address, "problem", err)
	}
}
