package health

import (
	"fmt"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/takeover"
)

// The values of NodeStatus.Role.
const RoleLeader, RoleFollower, RoleLearner = "leader", "follower", "learner"

// Status is a cluster as one of its nodes sees it. Leader, Term and Nodes are those of the control shard, which is on all nodes.
type Status struct {
	Leader   string        `json:"leader"` // its address; empty if there is none
	Term     uint64        `json:"term"`
	Survives int           `json:"survives"` // how many more nodes may fail before any shard stops; negative if too many have
	Summary  string        `json:"summary"`  // the same in words
	Nodes    []NodeStatus  `json:"nodes"`
	Shards   []ShardStatus `json:"shards"` // the control shard first

	MaxShards int `json:"maxShards,omitempty"` // that the cluster may have with its settings

	ActiveRegion string          `json:"activeRegion,omitempty"` // whose nodes vote and lead
	Zones        []ZoneStatus    `json:"zones,omitempty"`
	Standby      []StandbyStatus `json:"standby,omitempty"`

	Snapshots []SnapshotStatus    `json:"snapshots,omitempty"`
	Losses    []noderecord.Loss   `json:"losses,omitempty"`  // of the last 30 days, oldest first
	Repairs   []noderecord.Repair `json:"repairs,omitempty"` // likewise; of the nodes that answer

	Takeovers []takeover.Takeover `json:"takeovers,omitempty"` // oldest first
	Foreign   []string            `json:"foreign,omitempty"`   // addresses that a takeover has given up, and that answer as another cluster
	Restored  *Restore            `json:"restored,omitempty"`  // until 30 days after its release
}

// ShardStatus is the status of one shard and its replicas.
type ShardStatus struct {
	Name      string       `json:"name"`
	Leader    string       `json:"leader"`              // the node's address; empty if there is none
	Preferred string       `json:"preferred,omitempty"` // the preferred leader
	Term      uint64       `json:"term"`
	Survives  int          `json:"survives"`
	Waiting   string       `json:"waiting,omitempty"` // why the shard does not match the layout yet
	Lost      bool         `json:"lost,omitempty"`    // all nodes are up, and none has it
	Removing  bool         `json:"removing,omitempty"`
	Nodes     []NodeStatus `json:"nodes"`

	BytesPerSecond int64 `json:"bytesPerSecond,omitempty"` // by which its log grows, over about five minutes
	LogBytes       int64 `json:"logBytes,omitempty"`       // on one disk
}

// NodeStatus is the status of one member of a shard.
type NodeStatus struct {
	noderecord.Member
	Role        string `json:"role"`
	Up          bool   `json:"up"`
	CatchingUp  bool   `json:"catchingUp"`        // its vote does not count yet, or it trails the leader
	Failed      bool   `json:"failed,omitempty"`  // the node runs, but its replica is closed
	CutOff      bool   `json:"cutOff,omitempty"`  // its link to another member is broken
	BehindBytes int64  `json:"behindBytes"`       // of applied log, compared with the node that is furthest
	Port        int    `json:"port,omitempty"`    // of the shard, unless that is the control shard
	Leaving     bool   `json:"leaving,omitempty"` // its removal has begun
	Standby     bool   `json:"standby,omitempty"` // its region is not the active one
	Spare       bool   `json:"spare,omitempty"`   // it has no vote in the control shard, which has enough voters, or enough in its zone
	Rebuilt     bool   `json:"rebuilt,omitempty"` // it has been down for so long that other nodes have its shards
	Encrypted   bool   `json:"encrypted"`         // its links to the other nodes all use TLS
	Version     string `json:"version,omitempty"`
	Problem     string `json:"problem,omitempty"`

	DamagedBytes int64 `json:"damagedBytes,omitempty"` // of its log, as far as they have been found
	LostBytes    int64 `json:"lostBytes,omitempty"`    // those of them that no replica has; the others wait for repair
}

// InSync reports whether the node is a voter that is up, has caught up and reaches the other members.
func (s *NodeStatus) InSync() bool { return s.IsHealthy() && s.Role != RoleLearner }

// IsJoining reports whether the node is a learner that is going to become a voter.
func (s *NodeStatus) IsJoining() bool {
	return s.Role == RoleLearner && !s.Learner && !s.Standby && !s.Spare
}

// IsHealthy reports whether the node is up, has caught up and reaches the other members.
func (s *NodeStatus) IsHealthy() bool { return s.Up && !s.CatchingUp && !s.CutOff }

func countVoters(nodes []NodeStatus) (ready, all int) {
	for _, s := range nodes {
		if s.Role == RoleLearner {
			continue
		}
		all++
		if s.IsHealthy() {
			ready++
		}
	}
	return ready, all
}

// Tolerance returns how many more voters may fail, as a number and in words.
func Tolerance(nodes []NodeStatus) (spare int, summary string) {
	ready, all := countVoters(nodes)
	spare = ready - (all/2 + 1)
	return spare, Summarize(nodes, spare)
}

// SpareCopies returns how many voters may fail before only logs with unrepaired damage are left, which may all lack the same messages.
func SpareCopies(nodes []NodeStatus) int {
	intact := 0
	for _, s := range nodes {
		if s.InSync() && s.DamagedBytes == s.LostBytes {
			intact++
		}
	}
	return max(intact-1, 0)
}

// Summarize returns the text of Status.Summary for nodes of which spare more may fail.
func Summarize(nodes []NodeStatus, spare int) string {
	verdict := fmt.Sprintf("survives the failure of %d", spare)
	if spare < 0 {
		verdict = fmt.Sprintf("needs %d more to serve", -spare)
	} else if spare == 0 {
		verdict = "stops serving if one of them fails"
	}
	ready, all := countVoters(nodes)
	return fmt.Sprintf("%d of %d voters are ready: the cluster %s", ready, all, verdict)
}

// SnapshotStatus is a snapshot that is being sent.
type SnapshotStatus struct {
	Shard    string `json:"shard"`
	From     string `json:"from"` // addresses of nodes
	To       string `json:"to"`
	Bytes    int64  `json:"bytes"`    // that were sent, also before a break
	LogBytes int64  `json:"logBytes"` // to be sent, as of now; the views follow
}

// String formats the snapshot's progress as one line for the operator.
func (s SnapshotStatus) String() string {
	return fmt.Sprintf("%s is copied from %s to %s: %d %% of %.1f MiB", s.Shard, s.From, s.To, min(99, 100*s.Bytes/max(s.LogBytes, 1)), float64(s.LogBytes)/(1<<20))
}
