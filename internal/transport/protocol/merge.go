package protocol

// FieldMerge is in MetaQ's answer to a send of its Go client if the topic takes the members of a batch of up to MergeBytes as it would take each
// alone: it neither deduplicates, nor limits, nor refuses single ones. In a batch, the field asks for that: the server adds the properties of
// single messages to each member, or refuses the batch as illegal if the topic has changed.
const (
	FieldMerge = "metaqMerge"
	MergeBytes = 16 << 10
)
