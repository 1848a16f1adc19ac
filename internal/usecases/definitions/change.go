package definitions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// Request asks to apply a set of definitions. Topics and groups that it does not name stay unchanged.
type Request struct {
	Set
	KeepExisting bool `json:"keep_existing,omitempty" doc:"Only create what is missing."`
	Whole        bool `json:"whole,omitempty" doc:"What the entry of a topic leaves out returns to its default."`
	Discard      bool `json:"discard,omitempty" doc:"Give up what is pending in the queues that are no longer read, and the messages that a shorter retention deletes."`
	DryRun       bool `json:"dry_run,omitempty" doc:"Change nothing, and list all refusals."`
}

// The actions of a change.
const (
	Create = "create"
	Update = "update"
	Refuse = "refuse"
	Skip   = "skip" // an entry of another broker's file has no counterpart
)

// Change describes how something differs from its definition.
type Change struct {
	Action  string   `json:"action" enum:"create,update,refuse,skip"`
	Kind    string   `json:"kind"`
	Name    string   `json:"name"`
	Shard   string   `json:"shard,omitempty"`
	Details []string `json:"details,omitempty" doc:"The fields that differ, or why it is refused or skipped."`
}

// Differences names the fields in which the JSON of two values differs, as "field: before → after".
func Differences(before, after any) (lines []string) {
	old, next := map[string]string{}, map[string]string{}
	flatten(old, "", before)
	flatten(next, "", after)
	all := maps.Clone(old)
	maps.Copy(all, next)
	for _, field := range slices.Sorted(maps.Keys(all)) {
		if old[field] != next[field] {
			lines = append(lines, fmt.Sprintf("%s: %s → %s", field, cmp.Or(old[field], "default"), cmp.Or(next[field], "default")))
		}
	}
	return lines
}

// flatten gives the fields of nested objects dotted names.
func flatten(into map[string]string, prefix string, value any) {
	text, _ := json.Marshal(value) // definitions have only plain types
	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil {
		into[prefix[1:]] = string(text)
	}
	for name, field := range fields {
		flatten(into, prefix+"."+name, field)
	}
}
