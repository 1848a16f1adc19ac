package pulling

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// This file is the state machine that decides where a member reads a queue, and what its commits do. It does no I/O: a Pass gives it the facts and
// stores the outcome, and TestTheRulesNeverSkip does the same in every order of events. Its methods require the lock of the reading.
//
// The log has the offset, whether a reset of it is pending, and the fence (see [entry.Fence]). With these, a member is in one of three states:
//
//	state     when                                        a pull                                a commit
//	reset     a reset is pending                          is sent to the offset; once that      is ignored
//	                                                      was said, one from there: → trusted
//	trusted   the fence lists it under its present        is served                             counts
//	          name, or no position can be out of date
//	doubted   else                                        up to the offset: → trusted           beyond the offset: is ignored
//	                                                      beyond: is sent to the offset
//
// The end of a reset empties the list, and a seek leaves only the member that has sought. No answer changes a state, so answers may be lost.
// The cursors, which are only in memory, say who may move the offset back, and save repeats.

// facts is what the log says about a queue for one group or subgroup: the input of the rules.
type facts struct {
	at       message.QueueOffset // committed, or offset.None
	min, end message.QueueOffset // of the queue
	reset    uint64              // the pending reset, see [offset.Table.Reset]; 0: none
}

// member describes the consumer that pulls or commits.
type member struct {
	client   *clients.Client
	name     string // see [clients.Role]
	subgroup string // its name if the group is split; "": it assigns its queues itself
	active   bool   // its application chooses the offsets, and may keep them elsewhere
}

func (m *member) entry() entry.Member { return entry.Member{Client: m.client.ID, Name: m.name} }

// verdict is the decision of the rules on a pull.
type verdict byte

const (
	served     verdict = iota
	followed           // it is served and ends a pending reset, but its commit is from before the member knew the offset
	redirected         // to the committed offset
)

// move is the effect of a commit on the committed offset.
type move byte

const (
	stays move = iota
	ignored
	forward
	backward
)

// fenced reports whether positions from before a reset or seek may still be ahead of the offset.
func (r *reading) fenced(f *facts) bool {
	return f.at != offset.None && max(f.at, f.min) < r.fence.Until
}

// trusts reports whether a member may go on from its own position, which is off.
func (r *reading) trusts(m *member, f *facts, off message.QueueOffset) bool {
	if f.at == offset.None || m.subgroup == "" {
		return true
	}
	changed := false
	for _, e := range r.fence.Members {
		if e.Client == m.client.ID {
			if e.Name == m.name || r.split == nil && e.Name == m.subgroup {
				return true
			}
			changed = true
		}
	}
	switch {
	case changed:
		return false
	case m.active: // otherwise each new process of an application with its own store of offsets would be sent back
		return !r.fenced(f) || off > r.fence.Until
	}
	return !r.fenced(f) && r.split == nil
}

// admit decides whether a member's pull is served or redirected. anew is false for a pull that has waited.
func (r *reading) admit(c *pullCursor, f *facts, off message.QueueOffset, anew bool) verdict {
	trusted := f.reset == 0 && r.trusts(&c.member, f, off)
	switch {
	case f.reset != 0:
		if !r.heard(c, f, off) {
			return c.redirect()
		}
		if !anew {
			return served
		}
		r.invalidatePositions(c.name, f.end, nil)
	case !trusted && off > max(f.at, f.min), c.mustRewind && off == c.at() && off != f.at && f.at != offset.None:
		return c.redirect()
	case !trusted && !anew && c.at() > f.at: // the member has another pull, which is further
		return served
	}
	r.trust(c)
	if trusted && !c.mustRewind {
		return served
	}
	c.mustRewind, c.committed, c.claimed = false, offset.None, offset.None
	return followed
}

// redirect records that a member is sent to the committed offset.
func (c *pullCursor) redirect() verdict {
	c.mustRewind = true
	c.setNext(offset.None)
	return redirected
}

// announced reports whether a member under a name was told of the pending reset.
func (r *reading) announced(name string, f *facts) bool {
	return slices.ContainsFunc(r.cursors, func(c *pullCursor) bool { return c.name == name && c.told == f.reset })
}

// heard reports whether a pull shows that its member knows of the pending reset. Else it is to be told, also at the right offset: it has to
// drop what it has fetched.
func (r *reading) heard(c *pullCursor, f *facts, off message.QueueOffset) bool {
	announced, told := r.announced(c.name, f), c.told == f.reset
	c.told = f.reset
	if !announced {
		for _, other := range r.cursors {
			other.mustRewind = other.mustRewind || other.name == c.name
		}
	}
	return announced && off == f.at || told && (c.subgroup == "" || c.active && off < f.at)
}

// mayBeMember reports whether a connection without a heartbeat may be a member's new one. returning: see [clients.Table.Returning].
func (r *reading) mayBeMember(returning bool) bool { return returning || len(r.cursors) > 0 }

// admitUnknown decides on a pull that is no member's as far as is known, in a group that is not split, and says whether it ends a pending reset.
// doubted: see mayBeMember.
func (r *reading) admitUnknown(f *facts, off message.QueueOffset, doubted bool) (v verdict, ends bool) {
	switch {
	case f.reset == 0 && doubted && r.fenced(f):
		return followed, false
	case f.reset == 0:
		return served, false
	case doubted && off != f.at:
		return redirected, false
	}
	r.invalidatePositions("", f.end, nil)
	if doubted {
		return followed, true
	}
	return redirected, true
}

// commitWithPull records a served pull, and decides on the offset that it commits, which may be offset.None. For back, see move.
func (r *reading) commitWithPull(c *pullCursor, f *facts, off, commit message.QueueOffset, back bool) move {
	was := c.at()
	rereads := r.reader(c.name) == c && was != offset.None && off < f.at  // else a lower commit is just older than one that came another way
	late := c.sought != offset.None && (off == c.sought || off == c.left) // it was sent before the seek, whose pull may have come before its commit
	if late || off > max(c.sought, c.left) {
		c.sought = offset.None
	}
	if off < was {
		c.left = was
	}
	r.pull(c, off)
	switch {
	case late:
		return ignored
	case commit >= 0:
		return r.move(c, f, commit, back && rereads)
	case off > was:
		c.claimed = max(c.claimed, off)
	}
	return stays
}

// commit decides on a commit that comes without a pull. takes means that the queue is the member's, whoever has pulled it. For back, see
// move.
func (r *reading) commit(m *member, f *facts, off message.QueueOffset, back, takes bool) move {
	c, trusted := r.cursor(m.client), r.trusts(m, f, off)
	if c != nil {
		r.rename(c, m.name)
	}
	if f.reset != 0 || c != nil && c.mustRewind || !trusted && off > f.at {
		return ignored
	}
	if reader := r.reader(m.name); c == nil || c != reader {
		if takes || reader == nil || reader.at() == offset.None && off > f.at { // where nobody pulls, it is who commits
			c = r.enter(m)
			r.promote(c)
		} else {
			back = false
		}
	}
	if c != nil && trusted {
		r.trust(c)
	}
	return r.move(c, f, off, back)
}

// move decides how a commit changes the offset: forward if it is higher than the known one, and backward only if back is set. c may be nil
// if back is not set.
func (r *reading) move(c *pullCursor, f *facts, off message.QueueOffset, back bool) move {
	if back && off < max(f.at, c.committed) { // its last commit may be on its way still
		if off < c.claimed || c.claimed == offset.None { // else it is only slower than the member that had the queue before
			r.invalidatePositions(c.name, f.end, c)
			c.sought = c.at()
		}
		c.committed, c.claimed = off, off
		return backward
	}
	if c != nil {
		c.claimed = max(c.claimed, off)
	}
	if off <= f.at {
		return stays
	}
	if c != nil {
		c.committed = off
	}
	return forward
}

// invalidatePositions records that the offset under a name was set. Only the position of by, which may be nil, stays valid.
func (r *reading) invalidatePositions(name string, end message.QueueOffset, by *pullCursor) {
	r.fence.Members = slices.DeleteFunc(r.fence.Members, func(e entry.Member) bool {
		return (e.Name == name || !r.split.Has(e.Name)) && (by == nil || e != by.entry())
	})
	r.fence.Until, r.unsaved = end, true
}

// trust records in the fence that a member's position is valid under its present name, and under no other.
func (r *reading) trust(c *pullCursor) {
	own := c.entry()
	if slices.Contains(r.fence.Members, own) {
		return
	}
	absent := func(e entry.Member) bool { // two processes may have one ID
		return !slices.ContainsFunc(r.cursors, func(o *pullCursor) bool { return o.entry() == e && !o.client.Gone.Load() })
	}
	list := slices.DeleteFunc(r.fence.Members, func(e entry.Member) bool { return e.Client == own.Client && absent(e) })
	if i := slices.IndexFunc(list, absent); i >= 0 && len(list) >= maxCursors {
		list = slices.Delete(list, i, i+1)
	}
	r.fence.Members, r.unsaved = append(list, own), true
}

// regroup moves a cursor to its member's subgroup when the subgroups have changed. A position from before the group was split stays valid: nobody
// had another subscription then. resetting says that a reset of the group is pending.
func (r *reading) regroup(c *pullCursor, name string, wasSplit, resetting bool) {
	valid := !wasSplit && !resetting && slices.Contains(r.fence.Members, c.entry())
	r.rename(c, name)
	if valid {
		r.trust(c)
	}
}

// needsSaving reports whether the log has to get the fence. A queue whose offset was never set, in a group that was never split, needs
// none.
func (r *reading) needsSaving() bool {
	return r.unsaved && (r.split != nil || r.fence.Until > 0 || r.fence.Version > 0)
}

// saved returns the next version of the fence, to be written to the log.
func (r *reading) saved(queue int32) *entry.Fence {
	r.unsaved = false
	r.fence.Version++
	members := slices.DeleteFunc(slices.Clone(r.fence.Members), func(e entry.Member) bool { return !clients.CanHaveOffsets(e.Client) })
	return &entry.Fence{Queue: queue, Version: r.fence.Version, Until: r.fence.Until, Members: members}
}

// load takes the fence from the log, which may have none.
func (r *reading) load(f *entry.Fence) {
	r.loaded = true
	if f != nil {
		r.fence = *f
		r.fence.Members = slices.Clone(f.Members)
	}
}
