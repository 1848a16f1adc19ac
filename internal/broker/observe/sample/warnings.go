package sample

import "cmp"

// SendWarnings count the accepted messages of a topic that its producers should change. Each node counts from its start, in the shards that it leads.
type SendWarnings struct {
	LargeBodies int64 `json:"large_bodies" doc:"Messages whose body, as sent, had more than 16 KiB."`
	LargestBody int64 `json:"largest_body" doc:"The size of the largest of those bodies, in bytes."`

	AmbiguousTags int64  `json:"ambiguous_tags" doc:"Messages whose tag had a blank, a control character or ||, or was *. The attribute tag.policy=strict refuses them."`
	ExampleTag    string `json:"example_tag,omitempty" doc:"One of those tags, cut after 128 bytes."`
}

// Add adds the counts of other sends or of another shard.
func (w *SendWarnings) Add(o SendWarnings) {
	w.LargeBodies += o.LargeBodies
	w.LargestBody = max(w.LargestBody, o.LargestBody)
	w.AmbiguousTags += o.AmbiguousTags
	w.ExampleTag = cmp.Or(o.ExampleTag, w.ExampleTag)
}
