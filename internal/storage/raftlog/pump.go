package raftlog

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// Pump does all of raft's pending work: it sends messages, stores entries and applies committed ones. An error is fatal for the node.
func (n *Node) Pump() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.alone() && n.Leading() {
		return n.commitAlone()
	}
	n.clock.pumping = true
	for {
		for n.rn.HasReady() {
			rd := n.rn.Ready()
			if err := n.handle(&rd); err != nil {
				return err
			}
			n.rn.Advance(rd)
			n.clock.stalled = 0
		}
		if n.alone() {
			return nil
		}
		if err := n.tend(); err != nil {
			return err
		}
		if !n.rn.HasReady() {
			break
		}
	}
	clear(n.frames)
	n.lent.Release()
	n.clock.pumping, n.clock.stalled = false, 0
	return nil
}

// tend does what raft leaves to a replica that has others.
func (n *Node) tend() error {
	if err := n.reviewDoubt(); err != nil {
		return err
	}
	n.refill()
	n.proposeMembers()
	n.beginMove()
	return n.takeLead()
}

func (n *Node) handle(rd *raft.Ready) error {
	if s := rd.SoftState; s != nil && n.leader != (s.RaftState == raft.StateLeader) {
		n.leader, n.leadFrom, n.wanted, n.changing, n.successor = !n.leader, 0, nil, nil, 0
	}
	if hs := rd.HardState; hs != nil {
		n.term = hs.GetTerm()
		if n.term != n.state.term || hs.GetVote() != n.state.vote {
			if err := n.store(func() error { return n.state.save(n.term, hs.GetVote()) }); err != nil {
				return err
			}
		}
	}
	if err := n.append(rd.Entries); err != nil {
		return err
	}
	n.sendAll(rd.Messages, false) // followers work while the leader syncs
	if len(rd.Entries) > 0 {
		if err := n.store(n.flush); err != nil {
			return err
		}
	}
	n.sendAll(rd.Messages, true)
	for _, e := range rd.CommittedEntries {
		if err := n.commit(e.GetIndex()); err != nil {
			return err
		}
	}
	return nil
}

// withoutLock runs f, which may wait for the disk, with mu released, so that the clock and the heartbeats continue.
func (n *Node) withoutLock(f func() error) error {
	n.mu.Unlock()
	defer n.mu.Lock()
	return f()
}

// flush writes what was appended and, if durability or a frame asks for it, syncs it.
func (n *Node) flush() error {
	switch err := n.opts.Log.Write(); {
	case err != nil:
		return err
	case n.opts.Sync != nil:
		return n.opts.Sync()
	case n.opts.Log.TakeSyncRequest():
		return n.opts.RequestedSync()
	}
	return nil
}

// commit makes a committed entry count.
func (n *Node) commit(index uint64) error {
	d, ok := n.st.find(index)
	if !ok {
		return fmt.Errorf("committed entry %d is not in the log", index)
	}
	n.st.applied = index
	if n.alone() {
		return n.apply(index, d, nil)
	}
	if d.kind == commitlog.KindConfig && index > n.replica.since {
		if err := n.adoptMembers(index, d); err != nil {
			return fmt.Errorf("change members by entry %d: %w", index, err)
		}
	}
	return n.withoutLock(func() error { return n.apply(index, d, nil) })
}

// apply hands a committed entry on, with its frame if that is at hand.
func (n *Node) apply(index uint64, d desc, f *commitlog.Frame) error {
	if err := n.opts.Apply(Entry{Index: index, Term: d.term, Position: d.pos, Size: int(d.size), Kind: d.kind, Frame: f}); err != nil {
		return fmt.Errorf("apply entry %d at position %d: %w", index, d.pos, err)
	}
	return nil
}

// append puts entries into the log, in place of a tail that has diverged.
func (n *Node) append(entries []*raftpb.Entry) error {
	if len(entries) > 0 && entries[0].GetIndex() <= n.st.last() {
		pos, err := n.st.cut(entries[0].GetIndex())
		if err == nil {
			err = n.store(func() error { return n.opts.Log.Truncate(pos) })
		}
		if err != nil {
			return fmt.Errorf("cut conflicting entries: %w", err)
		}
	}
	for _, e := range entries {
		if err := n.appendOne(e); err != nil {
			return fmt.Errorf("append entry %d of term %d: %w", e.GetIndex(), e.GetTerm(), err)
		}
	}
	return nil
}

// appendOne finds the frame of an entry: a proposed one is in the log already, one that came with a message is copied, and the rest is made here. The
// leadership in which an entry was made may be over by now.
func (n *Node) appendOne(e *raftpb.Entry) error {
	if want := n.st.last() + 1; e.GetIndex() != want {
		return fmt.Errorf("entry %d is next", want)
	}
	if len(n.staged) > 0 {
		n.st.add(n.staged[0])
		n.staged = append(n.staged[:0], n.staged[1:]...)
		return nil
	}
	frame, ok := n.frames[entryID{e.GetTerm(), e.GetIndex()}]
	switch {
	case ok:
		n.detectRecordedLoss(frame)
		return n.appendFrame(frame)
	case e.GetType() == raftpb.EntryConfChangeV2:
		return n.appendOwn(e, commitlog.KindConfig, n.opts.Now(), n.changing.append(nil))
	}
	n.leadFrom = e.GetIndex()
	return n.appendFirst(e)
}

func (n *Node) appendFrame(f received) error {
	log := n.opts.Log
	err := n.store(func() error {
		if err := log.AppendFrame(f.bytes); !errors.Is(err, commitlog.ErrUnwritten) {
			return err
		}
		if err := log.Write(); err != nil { // more came together than the ring takes
			return err
		}
		return log.AppendFrame(f.bytes)
	})
	if err == nil {
		n.st.add(f.desc)
	}
	return err
}

func (n *Node) appendOwn(e *raftpb.Entry, kind byte, ms int64, payload []byte) error {
	var buf []byte
	var pos message.Position
	err := n.store(func() (err error) {
		buf, pos, err = n.opts.Log.Reserve(len(payload))
		return err
	})
	if err != nil {
		return err
	}
	copy(buf[commitlog.HeaderSize:], payload)
	h := commitlog.Header{Kind: kind, Term: e.GetTerm(), Index: e.GetIndex(), Time: ms, Position: pos, Size: len(buf)}
	if n.opts.Sync == nil {
		h.Flags = commitlog.FlagAsync
	}
	n.opts.Log.Seal(buf, h)
	n.st.add(describe(h))
	return nil
}
