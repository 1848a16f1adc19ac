package branch

import (
	"crypto/sha256"
	"iter"
	"maps"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

const (
	// MaxOutcomes is how many outcomes are remembered. Part of the on-disk format.
	MaxOutcomes = 1 << 16
	// Overhead is what a branch counts for besides its work, in bytes. It bounds the number of branches, and so the length of their list.
	Overhead = 4 << 10
)

// Branch is prepared, or decided by an operator and not yet forgotten. It is never changed, so it may be used without the lock.
type Branch struct {
	entry.PrepareBranch       // without its work, once it is decided
	Time                int64 // ms, when it was prepared
	Heuristic           entry.Decision
}

// Size is what a branch counts for, in bytes.
func Size(b *entry.PrepareBranch) int64 {
	size := Overhead
	for _, m := range b.Messages {
		size += len(m)
	}
	for _, l := range b.Leases {
		size += len(l.Group) + len(l.Topic) + 64
	}
	return int64(size)
}

// Outcome is how a branch has ended.
type Outcome struct {
	Decision entry.Decision
	Digest   uint64
}

// xidHash stands for an XID, which has up to 269 bytes.
type xidHash [16]byte

func hashOf(xid string) xidHash {
	sum := sha256.Sum256([]byte(xid))
	return xidHash(sum[:16])
}

type ended struct {
	xid xidHash
	Outcome
}

// View is the branches of a shard.
type View struct {
	open  map[string]*Branch
	bytes int64

	outcomes    []ended            // a ring: number n is at n % MaxOutcomes
	numbers     map[xidHash]uint64 // of the outcomes
	next, saved uint64             // numbers; a checkpoint has those before saved

	changed map[string]bool // since the last checkpoint; true if that has the XID
}

var _ shard.Restorer = (*View)(nil)

// New returns an empty view.
func New() *View {
	return &View{open: map[string]*Branch{}, numbers: map[xidHash]uint64{}, changed: map[string]bool{}}
}

// Get finds a branch; nil if there is none.
func (v *View) Get(xid string) *Branch { return v.open[xid] }

// All yields the branches in no particular order.
func (v *View) All() iter.Seq[*Branch] { return maps.Values(v.open) }

// Bytes is the sum of [Size].
func (v *View) Bytes() int64 { return v.bytes }

// Outcome says how a branch has ended, if that is remembered.
func (v *View) Outcome(xid string) (Outcome, bool) {
	n, ok := v.numbers[hashOf(xid)]
	if !ok {
		return Outcome{}, false
	}
	return v.outcomes[n%MaxOutcomes].Outcome, true
}

// Commands implements shard.CommandView.
func (*View) Commands() []entry.Kind {
	return []entry.Kind{entry.KindPrepareBranch, entry.KindEndBranch}
}

// FoldCommand implements shard.CommandView.
func (v *View) FoldCommand(at shard.At, raw entry.Raw) error {
	if raw.Kind == entry.KindPrepareBranch {
		b := &Branch{Time: at.Time}
		err := b.ParseBody(raw.Body)
		if err == nil {
			v.change(b.XID, b)
		}
		return err
	}
	var end entry.EndBranch
	if err := end.ParseBody(raw.Body); err != nil {
		return err
	}
	if b := v.open[end.XID]; b != nil && end.Heuristic {
		v.change(b.XID, &Branch{entry.PrepareBranch{XID: b.XID, Digest: b.Digest, Owner: b.Owner}, b.Time, end.Decision})
		return nil
	}
	v.change(end.XID, nil)
	v.remember(v.next, ended{hashOf(end.XID), Outcome{end.Decision, end.Digest}})
	return nil
}

// change sets or removes a branch, and records the change for the next checkpoint.
func (v *View) change(xid string, b *Branch) {
	stored, known := v.changed[xid]
	if stored = stored || !known && v.open[xid] != nil; b == nil && !stored {
		delete(v.changed, xid)
	} else {
		v.changed[xid] = stored
	}
	v.set(xid, b)
}

func (v *View) set(xid string, b *Branch) {
	if old := v.open[xid]; old != nil {
		v.bytes -= Size(&old.PrepareBranch)
		delete(v.open, xid)
	}
	if b != nil {
		v.bytes += Size(&b.PrepareBranch)
		v.open[xid] = b
	}
}

// remember stores an outcome in the ring, overwriting the oldest. Slots are filled in order.
func (v *View) remember(number uint64, e ended) {
	if at := number % MaxOutcomes; at == uint64(len(v.outcomes)) {
		v.outcomes = append(v.outcomes, e)
	} else {
		if old := v.outcomes[at].xid; v.numbers[old] == number-MaxOutcomes {
			delete(v.numbers, old)
		}
		v.outcomes[at] = e
	}
	v.numbers[e.xid], v.next = max(v.numbers[e.xid], number), max(v.next, number+1)
}
