package mirrorcheck

import (
	"cmp"
	"context"
)

// maxKeys is how many keys of a partition are in memory at once, with about 100 bytes each. More keys are compared in several passes.
var maxKeys = 1 << 20

// A keyClass is the keys whose hashes have a remainder.
type keyClass struct{ divisor, remainder uint64 }

// keyState has the last record of a key on both sides. An offset of -1 means that the source has none.
type keyState struct {
	offset                       int64
	source, target               uint64
	onTarget                     bool
	sourceDeleted, targetDeleted bool
}

// keyResult sums up the keys of a partition. Its offsets are the source's.
type keyResult struct {
	keys, differing, surplus int64
	firstDiffering, reached  int64 // reached is the newest record that the target has too
	newestAbsent             int64 // of the keys that are not among the target's newest records
}

// compareKeys compares the last record of each key.
func (p pair) compareKeys(ctx context.Context) error {
	result := keyResult{firstDiffering: p.source.end, reached: -1, newestAbsent: -1}
	for classes := []keyClass{{1, 0}}; len(classes) > 0; classes = classes[1:] {
		class := classes[0]
		fits, err := p.compareClass(ctx, class, &result)
		if err != nil {
			return err
		}
		if !fits {
			classes = append(classes, keyClass{2 * class.divisor, class.remainder}, keyClass{2 * class.divisor, class.remainder + class.divisor})
		}
	}
	p.examined(result.keys)
	behind := result.differing > 0 || result.newestAbsent > result.reached
	switch {
	case result.firstDiffering < result.reached:
		p.find(Problem, "the target has another last record, or none, for %s; the first is at offset %d",
			counted(result.differing, "key"), result.firstDiffering)
	case behind:
		p.find(Behind, "the target lacks the last records of keys from offset %d on; the source ends at %d", result.reached+1, p.source.end)
	}
	if result.surplus > 0 {
		level := Problem
		if p.source.topic.settings.deletes() { // then keys also expire, at different times
			level = Note
		} else if behind { // the source may have compacted them in favour of records that are newer than this comparison
			level = Behind
		}
		p.find(level, "the target has %s that the source does not have", counted(result.surplus, "key"))
	}
	return nil
}

// compareClass adds to the result, unless the class has too many keys.
func (p pair) compareClass(ctx context.Context, class keyClass, result *keyResult) (fits bool, _ error) {
	keys := map[uint64]keyState{}
	source, wholeSource := p.records(ctx, p.source, Sample)
	for r, ok := source.next(ctx); ok && len(keys) <= maxKeys; r, ok = source.next(ctx) {
		if r.key%class.divisor == class.remainder {
			keys[r.key] = keyState{offset: r.offset, source: r.hash, sourceDeleted: r.tombstone}
		}
	}
	if source.err != nil || len(keys) > maxKeys {
		return false, source.err
	}
	target, wholeTarget := p.records(ctx, p.target, targetSample)
	for r, ok := target.next(ctx); ok && len(keys) <= maxKeys; r, ok = target.next(ctx) {
		if r.key%class.divisor == class.remainder {
			k := cmp.Or(keys[r.key], keyState{offset: -1})
			k.target, k.onTarget, k.targetDeleted = r.hash, true, r.tombstone
			keys[r.key] = k
		}
	}
	if target.err != nil || len(keys) > maxKeys {
		return false, target.err
	}
	for _, k := range keys {
		result.add(k, wholeSource, wholeTarget)
	}
	return true, nil
}

// add judges a key. That a side lacks it is known only if that side was read as a whole.
func (r *keyResult) add(k keyState, wholeSource, wholeTarget bool) {
	if k.offset < 0 {
		if wholeSource && !k.targetDeleted {
			r.surplus++
		}
		return
	}
	switch {
	case k.onTarget && k.source == k.target:
		r.reached = max(r.reached, k.offset)
	case !k.onTarget && !wholeTarget:
		r.newestAbsent = max(r.newestAbsent, k.offset)
		return
	case k.sourceDeleted && (!k.onTarget || k.targetDeleted): // the target may have dropped the tombstone already
	default:
		r.differing, r.firstDiffering = r.differing+1, min(r.firstDiffering, k.offset)
	}
	r.keys++
}
