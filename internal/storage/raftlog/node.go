package raftlog

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// ErrNotLeader means that only the leader may do that.
var ErrNotLeader = errors.New("shard is not led by this node")

// maxMessage bounds the descriptors in a message, in bytes.
const maxMessage = 2 << 10

// Base is the point in the log at which the views' checkpoint ends and folding continues.
type Base struct {
	Position message.Position
	Index    uint64
	Term     uint64
}

// Entry is a committed entry.
type Entry struct {
	Index    uint64
	Term     uint64
	Position message.Position // of its frame
	Size     int              // of its frame
	Kind     byte             // of its frame
	// Frame is the entry as it lies in the log, if that is at hand; it is valid until Apply returns.
	Frame *commitlog.Frame
}

// Options configure a [Node].
type Options struct {
	ID uint64
	// Voters are the founders: the same on all replicas, also on those that join later.
	Voters []uint64
	// Founder says that no replica with this ID has ever had this log. An empty one has then forgotten nothing, and does not begin in doubt.
	Founder bool
	// Refounded says that the log replaces one that is lost altogether. Its first entry records that.
	Refounded bool
	// NameReused says that a removed shard had this name. Nothing is lost, but the first entry has consumers' offsets checked as after a loss.
	NameReused bool
	// Established says that the replica has been opened before, so that its files must exist.
	Established bool
	// Reached is a position up to which the replica is known to have applied its log. A shorter log puts it in doubt.
	Reached message.Position
	Log     *commitlog.Log
	FS      vfs.FS
	// StatePath is the file of term and vote.
	StatePath string
	Base      Base
	// Sync is called before entries count as stored; nil when the page cache is enough (durability async).
	Sync func() error
	// RequestedSync is called instead of a nil Sync for entries with commitlog.FlagSync.
	RequestedSync func() error
	// Boot is the same in two processes only if all that the first has written is still there, synced or not; "" when that is not known.
	Boot string
	// AwaitSpace, if set, waits after a full disk has refused a write, and reports whether to try again.
	AwaitSpace func(cause error) bool
	// ElectionTicks is the shortest election timeout, in calls of Tick; 10 when zero.
	ElectionTicks int
	// NoCheckQuorum leaves out pre-vote and the leader's lease, for tests that decide by themselves who campaigns and when.
	NoCheckQuorum bool
	// Now is the leader's clock, in ms.
	Now func() int64
	// Apply is called for each committed entry, in order.
	Apply func(Entry) error
	// Look is called with entries that Open finds before they are applied, possibly while others are: see [commitlog.Log.Recover].
	Look func(*commitlog.Frame) any
	// Send gives messages to the network, from any goroutine; it must not block or call the node. Nil: the node is alone.
	Send   func(Message)
	Logger *slog.Logger
}

// Node is one replica of a shard's log. Only the log writer may call its methods, unless their comments say otherwise.
type Node struct {
	opts   Options
	state  *state
	staged []desc               // frames of proposals that raft has not returned yet, in order
	frames map[entryID]received // since the last Pump
	prop   *raftpb.Message      // of every proposal: raft copies its entry
	fresh  bool                 // it has never had a network before

	lent         buffers.Set // the memory of frames, see buffer.go
	bootRecorded bool        // the boot file exists, see recordBoot

	mu      sync.Mutex // guards the following; the log writer unlocks it during disk I/O, and reads fields that only it writes without it
	rn      *raft.RawNode
	st      *storage
	leader  bool
	term    uint64
	clock   clock
	replica replica
	doubt   doubt
	loss    Loss
	votes   []Message       // for this node, in the election at hand
	offer   *raftpb.Message // of the lead, see takeLead
	beats   map[uint64]heardBeat

	diverged    bool              // see diverged.go
	firstDoubts map[uint64]uint64 // by replica; see recordFirstDoubts

	// Of a leader.
	leadFrom  uint64 // index of the empty entry that it began its term with
	followers map[uint64]*follower
	lags      map[uint64]lag
	refills   bool     // some of them wait for refill
	wanted    *Members // to be proposed
	changing  *Members // proposed, not applied yet
	successor uint64   // who is to get the lead
	moving    bool
}

// Open makes a node on a log that has been opened; it recovers the log from the checkpoint on, and says what was found at
// its end. A node that is alone applies what it finds meanwhile: nobody else's word is needed for it.
func Open(o Options) (n *Node, rec commitlog.Recovery, err error) {
	if o.ElectionTicks == 0 {
		o.ElectionTicks = 10
	}
	n = &Node{opts: o, frames: map[entryID]received{}, followers: map[uint64]*follower{}, lags: map[uint64]lag{}, beats: map[uint64]heardBeat{}}
	n.firstDoubts = map[uint64]uint64{}
	n.prop = &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(o.ID), Entries: []*raftpb.Entry{{}}}
	if err := n.loadReplica(); err != nil {
		return nil, rec, err
	}
	if !n.alone() && !n.fresh {
		if err := checkVote(o.FS, o.StatePath); err != nil { // before openState creates the file
			return nil, rec, err
		}
	}
	if n.state, err = openState(o.FS, o.StatePath); err != nil {
		return nil, rec, err
	}
	n.st = &storage{
		history: history{log: o.Log, logger: o.Logger}, st: n.state, members: n.replica.members, weighs: !n.alone(),
		committed: o.Base.Index, applied: o.Base.Index, first: o.Base.Index + 1, baseTerm: o.Base.Term, baseEnd: o.Base.Position,
	}
	if rec, err = n.recover(); err == nil {
		err = n.state.follow(max(rec.LastTerm, o.Base.Term), n.alone(), o.Logger)
	}
	if err == nil && !n.alone() {
		n.clock.rand = rand.New(rand.NewPCG(o.ID, uint64(o.Now())))
		err = n.rejoin(rec.CutFrames)
	}
	if err != nil {
		return nil, rec, errors.Join(err, n.state.close())
	}
	n.term = n.state.term
	n.rn, err = raft.NewRawNode(&raft.Config{
		ID: o.ID, ElectionTick: o.ElectionTicks, HeartbeatTick: 1, Storage: n.st, Applied: n.st.applied,
		MaxSizePerMsg: maxMessage, MaxInflightMsgs: 64, MaxInflightBytes: maxInflightBytes / weightUnit, CheckQuorum: !o.NoCheckQuorum, PreVote: !o.NoCheckQuorum,
		DisableProposalForwarding: true, StepDownOnRemoval: true, Logger: raftLogger{o.Logger},
		DisableConfChangeValidation: true, // raft does not see what a proposal changes: proposeMembers keeps the order
	})
	if err != nil {
		return nil, rec, errors.Join(fmt.Errorf("start raft: %w", err), n.state.close())
	}
	return n, rec, nil
}

// recover reads the log from the checkpoint on.
func (n *Node) recover() (commitlog.Recovery, error) {
	look := n.opts.Look
	if !n.alone() {
		look = nil
	}
	change := n.st.committed // the newest change of members
	return n.opts.Log.Recover(n.opts.Base.Position, look, func(f *commitlog.Frame) error {
		if want := n.st.last() + 1; f.Index != want {
			return fmt.Errorf("%w: entry %d follows entry %d at position %d", ErrDamaged, f.Index, want-1, f.Position)
		}
		n.st.add(describe(f.Header))
		if n.alone() {
			n.st.committed, n.st.applied = f.Index, f.Index
			return n.apply(f.Index, describe(f.Header), f)
		}
		if f.Kind == commitlog.KindConfig { // so the one before was committed; raft is safe only if it is at most one change behind its log
			n.st.committed, change = change, f.Index
		}
		return nil
	})
}

// Status is what a replica knows of its shard.
type Status struct {
	Members // not to be changed
	Term    uint64
	Leader  uint64 // 0: none is known
	// InDoubt says that this replica may have lost entries that it confirmed, and has not caught up since.
	InDoubt bool
	Loss    Loss // the last one since Open
	// LastTerm is that of the last entry in the log.
	LastTerm uint64
	// Diverged says that this replica has applied entries that its leader lacks. It takes no further entries.
	Diverged bool
}

// Status returns what this replica knows of its shard. Any goroutine may call it.
func (n *Node) Status() Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.rn.BasicStatus()
	last, ok := n.st.find(n.st.last())
	if !ok {
		last.term = n.st.baseTerm
	}
	return Status{Members: n.replica.members, Term: s.GetTerm(), Leader: s.Lead, InDoubt: n.doubt.id != 0, Loss: n.loss, LastTerm: last.term, Diverged: n.diverged}
}

// Leading reports whether the node leads and has applied everything that earlier leaders left: it may stamp and propose.
func (n *Node) Leading() bool { return n.leader && n.leadFrom != 0 && n.st.applied >= n.leadFrom }

// Term is the current term.
func (n *Node) Term() uint64 { return n.term }

// NextIndex is the index that the next proposed entry gets.
func (n *Node) NextIndex() uint64 { return n.st.last() + 1 + uint64(len(n.staged)) }

// Propose offers a frame that has been sealed with Term and NextIndex and written
// to the log. On an error the frame is not part of the log: the caller rolls back. Pump has to follow before the next Step.
func (n *Node) Propose(pos message.Position, size int) error {
	if !n.Leading() {
		return ErrNotLeader
	}
	d := desc{pos: pos, term: n.term, size: uint32(size), kind: commitlog.KindMessages}
	n.staged = append(n.staged, d)
	if n.alone() {
		return nil
	}
	e := n.prop.Entries[0]
	e.Data = appendDescriptor(e.Data[:0], pos, size)
	n.mu.Lock()
	err := n.rn.Step(n.prop)
	n.mu.Unlock()
	if err != nil {
		n.staged = n.staged[:len(n.staged)-1]
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return nil
}

// Close closes the state file. The log is the caller's: if that has synced it, the next start is not in doubt.
func (n *Node) Close() (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r, log := n.replica, n.opts.Log; r.unsure && n.doubt.id == 0 && log.Err() == nil && log.Synced() == log.Tail() {
		r.unsure = false
		if err = n.saveReplica(r); commitlog.Temporary(err) {
			err = nil // the next start is in doubt
		}
	}
	if n.bootRecorded && n.opts.Log.Err() != nil { // the kernel may have dropped what it could not write
		err = errors.Join(err, n.recordBoot(false))
	}
	return errors.Join(err, n.state.close())
}
