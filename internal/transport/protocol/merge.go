package protocol

// FieldMerge is in MetaQ's answer to a send of its Go client if the topic takes the members of a batch of up to MergeBytes as it would take each
// alone: it neither deduplicates, nor limits, nor refuses single ones. The value is the properties that the server adds to a single message, and
// that the client adds to each member.
const (
	FieldMerge = "metaqMerge"
	MergeBytes = 16 << 10
)
