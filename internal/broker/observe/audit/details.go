package audit

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/state/records"
)

// parts has the details of the newest events, because a record is too small for some. A key is the event's ID, a slash and a number.
const parts = records.Table[[]byte]("audit-details")

const (
	partBytes  = 16 << 10
	maxParts   = 1024
	maxDetails = 4 << 20 // bytes of one event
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
	if !e.Cut && d.Personal == nil {
		return entry{Event: e}
	}
	encoded, err := json.Marshal(d)
	if err != nil || len(encoded) > maxDetails {
		return entry{Event: e}
	}
	return entry{e, encoded}
}

// limitDetails drops the details of the oldest entries, so that memory has no more details than the table would.
func limitDetails(list []entry) {
	total := 0
	for i := range slices.Backward(list) {
		if total += len(list[i].details); total > maxParts*partBytes {
			list[i].details = nil
		}
	}
}

// storeDetails stores the details of entries before their events, and deletes the oldest details to free space.
func (t *Trail) storeDetails(ctx context.Context, list ...entry) error {
	var puts, deletions []records.Change
	for _, e := range list {
		for i, part := range slices.Collect(slices.Chunk(e.details, partBytes)) {
			puts = append(puts, parts.Put(fmt.Sprintf("%s/%04d", e.ID, i), part))
		}
	}
	puts = puts[max(len(puts)-maxParts, 0):]
	var oldest string
	for r := range events.Ascend(t.records, "") {
		oldest = r.Key
		break
	}
	excess := parts.Len(t.records) + len(puts) - maxParts
	for r := range parts.Ascend(t.records, "") {
		if len(deletions) >= excess && r.Key > oldest { // otherwise the table is full, or the record's event is gone
			break
		}
		deletions = append(deletions, parts.Delete(r.Key))
	}
	return t.records.WriteAll(ctx, append(deletions, puts...)...)
}

// withDetails returns an event with its whole states, if they are still kept.
func (t *Trail) withDetails(e entry, personal bool) Event {
	encoded := e.details
	if encoded == nil {
		for r := range parts.Ascend(t.records, e.ID+"/") {
			if !strings.HasPrefix(r.Key, e.ID+"/") {
				break
			}
			encoded = append(encoded, r.Value...)
		}
	}
	var d details
	if json.Unmarshal(encoded, &d) != nil { // there are none, or their first parts were deleted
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

// Get finds an event, with its whole states if they are still kept. Personal data is included only if asked for.
func (t *Trail) Get(id string, personal bool) (Event, bool) {
	for _, e := range t.inMemory() {
		if e.ID == id {
			return t.withDetails(e, personal), true
		}
	}
	r, ok := events.Get(t.records, id)
	if !ok {
		return Event{}, false
	}
	return t.withDetails(entry{Event: r.Value}, personal), true
}

// ShardOf is the shard that keeps the event with an ID.
func ShardOf(id string) string {
	_, shard, _ := strings.Cut(id, "-")
	return shard
}
