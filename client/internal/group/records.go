package group

import (
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// CountRecords counts the stored records of an answer.
func CountRecords(b []byte) (count int, _ error) {
	for ; len(b) > 0; count++ {
		n, err := message.RecordSize(b)
		if err != nil {
			return 0, fmt.Errorf("read message %d of an answer: %w", count, err)
		}
		b = b[n:]
	}
	return count, nil
}

// Wanted reports whether a message with these properties has a subscribed tag. Servers compare only the hashes of tags.
func Wanted(sub *protocol.SubscriptionData, properties []byte) bool {
	if !sub.IsTag() || len(sub.TagsSet) == 0 {
		return true
	}
	tag, _ := message.Property(properties, message.PropertyTags)
	return slices.ContainsFunc(sub.TagsSet, func(wanted string) bool { return wanted == string(tag) })
}
