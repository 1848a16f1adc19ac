package audit

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
)

// Class says how long an event is kept. All events last for audit-time at most.
type Class string

// The classes.
const (
	Changes Class = "changes" // no number bounds them
	Reads   Class = "reads"   // of bodies; the newest max-audit-events stay
	Routine Class = "routine" // what clients declare and delete; likewise
)

// Classes lists all.
var Classes = []Class{Changes, Reads, Routine}

// The tables of the classes. Part of the on-disk format.
const (
	changeEvents  = records.DiskTable[Event]("audit")
	readEvents    = records.DiskTable[Event]("audit-reads")
	routineEvents = records.DiskTable[Event]("audit-routine")
)

var tables = map[Class]records.DiskTable[Event]{Changes: changeEvents, Reads: readEvents, Routine: routineEvents}

func classOf(c *clients.Caller, change *Change) Class {
	switch {
	case change.Action == readAction:
		return Reads
	case change.Routine, c.Traits().Declares:
		return Routine
	}
	return Changes
}

const (
	// A class is trimmed after a part of max-audit-events has been added, because finding the end of the newest events reads all of them.
	trimsPerBound = 16
	trimPeriod    = time.Hour
	maxTrimmed    = 4096 // events at a time, besides those that were added
)

// trimming is what has happened to a class since it was last trimmed.
type trimming struct {
	added int
	due   time.Time
}

// trimIfDue counts a stored event, and deletes the events of its class that are too old or too many.
func (t *Trail) trimIfDue(ctx context.Context, class Class) {
	bound, now := t.store.Config().MaxAuditEvents, t.records.Now()
	t.mu.Lock()
	since := t.trims[class]
	since.added++
	t.trims[class] = since
	due := !now.Before(since.due) || since.added > bound/trimsPerBound
	if due {
		t.trims[class] = trimming{due: now.Add(trimPeriod)}
	}
	t.mu.Unlock()
	if !due {
		return
	}
	if err := t.trim(ctx, class, bound, since.added+maxTrimmed); err != nil {
		t.store.Log.Warn("old events of the audit trail are not deleted yet", "error", err)
	}
}

func (t *Trail) trim(ctx context.Context, class Class, bound, most int) error {
	table, surplus := tables[class], "" // the newest event beyond the bound
	if class != Changes {
		for r, err := range table.Descend(t.records, "") {
			if err != nil {
				return err
			}
			if bound--; bound < 0 {
				surplus = r.Key
				break
			}
		}
	}
	var deletions []records.Change
	for r, err := range table.Ascend(t.records, "") {
		if err != nil {
			return err
		}
		if len(deletions) >= most || r.Key > surplus && !t.records.Past(r.Value.Time.Add(t.store.Config().AuditTime)) {
			break
		}
		if class == Changes {
			details, err := t.partsOf(r.Key)
			if err != nil {
				return err
			}
			for _, part := range details {
				deletions = append(deletions, parts.Delete(part.Key))
			}
		}
		deletions = append(deletions, table.Delete(r.Key))
	}
	return t.records.WriteAll(ctx, deletions...)
}
