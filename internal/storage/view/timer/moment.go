package timer

import (
	"slices"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// Moment is the view at one moment. It may read the disk, and needs no lock.
type Moment struct {
	store      kv.Snapshot
	young, old changes
}

// Now takes the view of this moment down, which costs next to nothing. It is to be closed soon.
func (v *View) Now() *Moment { return &Moment{store: v.store.Snapshot(), young: v.young, old: v.old} }

// Close ends the use of a moment.
func (m *Moment) Close() error { return m.store.Close() }

// From returns about limit pending messages, or all that remain, in delivery order and beginning at from. next is where to continue.
func (m *Moment) From(from SortKey, limit int) (list []Parked, next SortKey, err error) {
	next = end
	stored := 0
	err = scan(m.store.Reader, from, func(p Parked) bool {
		if stored == limit {
			next = p.SortKey
			return false
		}
		stored++
		list = append(list, p)
		return true
	})
	if err != nil {
		return nil, from, err
	}
	// What a checkpoint is just writing may be in the store already.
	within := func(p SortKey) bool { return !p.before(from) && p.before(next) }
	for _, c := range []*changes{&m.old, &m.young} {
		c.made.each(func(p *Parked) {
			if within(p.SortKey) {
				list = append(list, *p)
			}
		})
	}
	over := map[message.Position]struct{}{}
	for _, c := range []*changes{&m.old, &m.young} {
		c.done.each(func(p *SortKey) {
			if within(*p) {
				over[p.Position] = struct{}{}
			}
		})
	}
	slices.SortFunc(list, func(p, q Parked) int { return p.compare(q.SortKey) })
	list = slices.Compact(list)
	if len(over) > 0 {
		list = slices.DeleteFunc(list, func(p Parked) bool { _, ok := over[p.Position]; return ok })
	}
	return list, next, nil
}

// Pending returns the pending messages that have one of the given keys.
func (m *Moment) Pending(keys []SortKey) (map[SortKey]Parked, error) {
	found := map[SortKey]Parked{}
	asked := make(map[SortKey]struct{}, len(keys))
	for _, p := range keys {
		asked[p] = struct{}{}
		err := m.store.Get(p.key(), func(b []byte) (err error) {
			found[p], err = parse(p.key(), b)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	for _, c := range []*changes{&m.old, &m.young} {
		c.made.each(func(p *Parked) {
			if _, ok := asked[p.SortKey]; ok {
				found[p.SortKey] = *p
			}
		})
	}
	for _, c := range []*changes{&m.old, &m.young} {
		c.done.each(func(p *SortKey) {
			if _, ok := asked[*p]; ok {
				delete(found, *p)
			}
		})
	}
	return found, nil
}
