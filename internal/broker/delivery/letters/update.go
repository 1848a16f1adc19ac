package letters

import (
	"context"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
)

// Update changes the states of a group's letters in one log entry. A shard has one at a time.
type Update struct {
	Set
	ledger *Ledger
	group  string
	// transfer lasts from reading the states until their change is applied or has failed, so two requests cannot both resend a letter.
	transfer *records.Transfer

	obsolete []string
	written  map[string]*page // by key
	removed  map[string]bool
	others   []records.Change
}

// Begin waits for the previous update, and reads the states. Call End afterwards.
func (l *Ledger) Begin(ctx context.Context, group string) (*Update, error) {
	t, err := l.records.BeginTransfer(ctx)
	if err != nil {
		return nil, err
	}
	u := &Update{ledger: l, group: group, transfer: t, written: map[string]*page{}, removed: map[string]bool{}}
	if u.Set, u.obsolete, err = l.read(group); err != nil {
		u.End()
		return nil, err
	}
	return u, nil
}

// End drops the update, unless it is committed.
func (u *Update) End() { u.transfer.End() }

// Mark sets the state of a letter to one other than New. REQUIRES: [Ledger.Has] is true for the letter.
func (u *Update) Mark(l Letter, s State) {
	q := &u.Set[l.Queue]
	last := q.find(l.Offset)
	first, p := last, q.pages[last].with(l, s)
	if first > 0 && len(q.pages[first-1].Runs)+len(p.Runs) <= maxRuns/2 {
		first--
		p = q.pages[first].join(p)
	}
	pages := []*page{p}
	if len(p.Runs) > maxRuns {
		pages = p.split()
	}
	for _, old := range q.pages[first : last+1] {
		if old.Anchor != (Letter{}) { // else it only stands for new letters, and has no record
			key := pageKey(u.group, old)
			u.removed[key] = true
			delete(u.written, key)
		}
	}
	for _, p := range pages {
		key := pageKey(u.group, p)
		u.written[key] = p
		delete(u.removed, key)
	}
	q.pages = slices.Replace(q.pages, first, last+1, pages...)
}

// SetProgress stores the progress of the group's resend with the update.
func (u *Update) SetProgress(p Progress) { u.others = append(u.others, progressTable.Put(u.group, p)) }

// Bytes is an upper bound of the size of the states in the entry, after one more call of Mark.
func (u *Update) Bytes() int {
	const keyBytes = 320
	return (len(u.written)+2)*pageBytes + (len(u.removed)+2)*keyBytes
}

// Commit stores the changes, waits for them, and ends the update. fill may add messages to the same entry and call Mark; it must not block. It may be nil.
func (u *Update) Commit(ctx context.Context, fill func(*store.Tx) error) error {
	defer u.End()
	if fill != nil {
		if err := u.transfer.Fill(func() error { return fill(u.transfer.Tx) }); err != nil {
			return err
		}
	}
	return u.transfer.Commit(ctx, u.changes()...)
}

func (u *Update) changes() []records.Change {
	changes := u.others
	for _, key := range slices.Sorted(maps.Keys(u.removed)) {
		changes = append(changes, pageTable.Delete(key))
	}
	for _, key := range slices.Sorted(maps.Keys(u.written)) {
		changes = append(changes, pageTable.Put(key, u.written[key]))
	}
	return changes
}

// MarkNew gives another state to the listed letters that are new. It returns how many it has changed, also with an error.
func (l *Ledger) MarkNew(ctx context.Context, group string, list []Letter, state State) (marked int64, err error) {
	for len(list) > 0 && err == nil {
		var n int64
		n, list, err = l.markSome(ctx, group, list, state)
		marked += n
	}
	return marked, err
}

// markSome marks as many letters as fit into an entry.
func (l *Ledger) markSome(ctx context.Context, group string, list []Letter, state State) (marked int64, rest []Letter, err error) {
	u, err := l.Begin(ctx, group)
	if err != nil {
		return 0, nil, err
	}
	defer u.End()
	for ; len(list) > 0 && (marked == 0 || u.Bytes() < l.store.Shard.MaxBatch()); list = list[1:] {
		stored, err := l.Has(u.Set, list[0])
		if err != nil {
			return 0, nil, err
		}
		if stored && u.StateOf(list[0]) == New {
			u.Mark(list[0], state)
			marked++
		}
	}
	if err := u.Commit(ctx, nil); err != nil {
		return 0, nil, err
	}
	return marked, list, nil
}
