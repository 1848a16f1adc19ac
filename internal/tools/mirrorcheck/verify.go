package mirrorcheck

import (
	"cmp"
	"context"
)

// Verify reports where the target differs from the source. It finds no difference only once the source's clients have stopped and the
// mirror has caught up.
func (c *Comparison) Verify(ctx context.Context) (*Report, error) {
	r, err := c.begin(ctx)
	if err != nil {
		return nil, err
	}
	groups, err := r.readGroups(ctx) // before the ends, so that no offset is beyond them by a race
	if err != nil {
		return nil, err
	}
	if err := r.readOffsets(ctx); err != nil {
		return nil, err
	}
	var steps []step
	for _, source := range r.sources {
		target := r.targets[source.name]
		if target == nil {
			r.find(Behind, KindTopic, source.name, "the target does not have it, or does not show it to this user")
			continue
		}
		r.compareTopic(source, len(target.partitions), target.settings)
		for i := range source.partitions {
			if p, ok := r.pairOf(&source.partitions[i]); ok {
				steps = append(steps, p.compareRecords)
			}
		}
	}
	for _, g := range groups {
		for source := range g.source {
			if p, ok := r.pairOf(source); ok {
				steps = append(steps, func(ctx context.Context) error { return p.comparePosition(ctx, g) })
			}
		}
	}
	return r.finish(ctx, steps)
}

// A pair is a partition on both sides.
type pair struct {
	*run
	source, target reader
}

func (r *run) pairOf(source *partition) (_ pair, ok bool) {
	target := r.targets[source.topic.name].partition(source.number)
	if target == nil {
		return pair{}, false
	}
	timed := target.topic.settings[timestampType].value != "LogAppendTime" // or else the target replaces the timestamps
	return pair{r, reader{source, timed, &r.read}, reader{target, timed, &r.read}}, true
}

func (p pair) find(level Level, format string, args ...any) {
	p.findInPartition(level, p.source.partition, format, args...)
}

func (p pair) compareRecords(ctx context.Context) error {
	if p.source.written > p.source.end {
		p.find(Behind, "a transaction is open on the source, so the records from offset %d on cannot be copied yet", p.source.end)
	}
	if p.source.topic.settings.compacts() {
		return p.compareKeys(ctx)
	}
	return p.compareSequence(ctx)
}

// targetSample is larger than Sample, because the target may have repeated records.
const targetSample = 3 * Sample

// compareSequence looks for each record of the source after the copy of the one before. It stops at the first that is missing.
func (p pair) compareSequence(ctx context.Context) error {
	source, wholeSource := p.records(ctx, p.source, Sample)
	target, wholeTarget := p.records(ctx, p.target, targetSample)
	var matched, extra int64
	for wanted, ok := source.next(ctx); ok; wanted, ok = source.next(ctx) {
		var passed int64
		got, found := target.next(ctx)
		for ; found && got.hash != wanted.hash; got, found = target.next(ctx) {
			passed++
		}
		if !found {
			p.examined(matched)
			switch {
			case passed == 0:
				p.find(Behind, "the target lacks the records from offset %d on; the source ends at %d", wanted.offset, p.source.end)
			case matched == 0 && (!wholeSource || !wholeTarget):
				p.find(Behind, "the record at offset %d is not among the target's newest; only a full comparison can tell why", wanted.offset)
			default:
				p.find(Problem, "the record at offset %d is missing on the target, or differs there", wanted.offset)
			}
			return cmp.Or(source.err, target.err)
		}
		if matched++; matched > 1 { // the source may have deleted what the target has before the first
			extra += passed
		}
	}
	p.examined(matched)
	if extra += target.count(ctx); extra > 0 && matched > 0 {
		p.find(Note, "the target has %s more: repeated copies, or those of other producers", counted(extra, "record"))
	}
	return cmp.Or(source.err, target.err)
}
