package problem

import (
	"fmt"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// causeOf returns the text of a refusal for people: with display names, and without RocketMQ's texts for a missing topic or group.
func causeOf(why *refusal.Error) string {
	switch {
	case why.Detail != refusal.Absent:
		return names.ShownInText(why.Text)
	case why.Reason == refusal.GroupNotFound:
		return fmt.Sprintf("there is no group %.255q", names.ShownGroup(why.Name))
	default:
		return fmt.Sprintf("there is no topic %.255q", names.ShownTopic(why.Name))
	}
}
