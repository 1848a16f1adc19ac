package audit

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/state/records"
)

// parts has the details of changes, because a record is too small for some. A key is the event's ID, a slash and a number.
const parts = records.DiskTable[[]byte]("audit-details")

const (
	partBytes          = 16 << 10
	maxUnstoredDetails = 16 << 20 // bytes of the events that are only in memory
	maxDetails         = 4 << 20  // bytes of one event
)

// details is the data of an event that is too large for the event's record, or that not every user may see.
type details struct {
	Before   json.RawMessage `json:"before,omitempty"`
	After    json.RawMessage `json:"after,omitempty"`
	Personal json.RawMessage `json:"personal,omitempty"`
}

// entry is an event with its details as JSON, if it has any.
type entry struct {
	Event
	details []byte
}

// newEntry fills in the states of an event.
func newEntry(e Event, change Change) entry {
	var d details
	e.Before, d.Before = encode(change.Before)
	e.After, d.After = encode(change.After)
	if change.Personal != nil {
		d.Personal, _ = json.Marshal(change.Personal) // nil if it cannot be encoded
	}
	e.Cut = d.Before != nil || d.After != nil
	if !e.Cut && d.Personal == nil || e.Class != Changes {
		return entry{Event: e}
	}
	encoded, err := json.Marshal(d)
	if err != nil || len(encoded) > maxDetails {
		return entry{Event: e}
	}
	return entry{e, encoded}
}

// limitDetails drops the details of the oldest entries beyond maxUnstoredDetails.
func limitDetails(list []entry) {
	total := 0
	for i := range slices.Backward(list) {
		if total += len(list[i].details); total > maxUnstoredDetails {
			list[i].details = nil
		}
	}
}

// storeDetails stores the details of entries before their events.
func (t *Trail) storeDetails(ctx context.Context, list ...entry) error {
	var puts []records.Change
	for _, e := range list {
		for i, part := range slices.Collect(slices.Chunk(e.details, partBytes)) {
			puts = append(puts, parts.Put(fmt.Sprintf("%s/%04d", e.ID, i), part))
		}
	}
	return t.records.WriteAll(ctx, puts...)
}

func (t *Trail) partsOf(id string) (found []records.Row[[]byte], _ error) {
	for r, err := range parts.Ascend(t.records, id+"/") {
		if err != nil || !strings.HasPrefix(r.Key, id+"/") {
			return found, err
		}
		found = append(found, r)
	}
	return found, nil
}

// withDetails returns an event with its whole states, if they are kept.
func withDetails(e entry, personal bool) Event {
	var d details
	if json.Unmarshal(e.details, &d) != nil { // there are none, or their first parts were deleted
		return e.Event
	}
	if d.Before != nil {
		e.Before = string(d.Before)
	}
	if d.After != nil {
		e.After = string(d.After)
	}
	e.Cut = false
	if personal {
		e.Personal = string(d.Personal)
	}
	return e.Event
}

// Get finds an event, with its whole states if they are kept. Personal data is included only if asked for.
func (t *Trail) Get(id string, personal bool) (_ Event, found bool, _ error) {
	for _, e := range t.inMemory() {
		if e.ID == id {
			return withDetails(e, personal), true, nil
		}
	}
	stored, _, err := t.List(Query{Cursor: id + "\x00", Limit: 1})
	if err != nil || len(stored) == 0 || stored[0].ID != id {
		return Event{}, false, err
	}
	e := entry{Event: stored[0]}
	details, err := t.partsOf(id)
	for _, part := range details {
		e.details = append(e.details, part.Value...)
	}
	return withDetails(e, personal), true, err
}

// ShardOf is the shard that keeps the event with an ID.
func ShardOf(id string) string {
	_, shard, _ := strings.Cut(id, "-")
	return shard
}
