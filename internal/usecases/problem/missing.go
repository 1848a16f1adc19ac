package problem

import (
	"fmt"
	"regexp"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/refusal"
)

// A refusal has no field for the name that is missing, and may come from another node. Its text is often RocketMQ's, which classic clients expect.
var (
	missingName  = regexp.MustCompile(`(?i)(?:topic|group)(?: not exist,)? ?[\["]?([\w%|.+-]+)(?:[\]"]? (?:does )?not exist|"$|$|:)`)
	plainAbsence = regexp.MustCompile(`^there is no (topic|group) "[^"]*"$|(?i:^(the |subscription |recall failed, the )?(topic|group)` +
		`( not exist, \S+| ?\S+ (does )?not exist(!|, apply first please!)?)$)`)
	furtherCause = regexp.MustCompile(`^(?:topic\[\S+\]|subscription group) not exist(?:, \S+:|,| on (\S+):) (.+)$`)
)

// Missing returns the kind, "topic" or "group", and the stored name of what a refusal does not find. The name is empty for other refusals.
func Missing(why *refusal.Error) (kind, name string) {
	switch why.Reason {
	case refusal.TopicNotFound:
		kind = "topic"
	case refusal.GroupNotFound:
		kind = "group"
	default:
		return "", ""
	}
	return kind, find(missingName, why.Text)
}

// ownWords returns the text of a refusal, in which a missing topic or group is worded in one way.
func ownWords(why *refusal.Error) string {
	kind, name := Missing(why)
	if name == "" {
		return why.Text
	}
	absence := fmt.Sprintf("there is no %s %q", kind, names.Shown(kind, name))
	if plainAbsence.MatchString(why.Text) {
		return absence
	}
	switch further := furtherCause.FindStringSubmatch(why.Text); {
	case further == nil:
		return why.Text
	case further[1] != "":
		return absence + " on shard " + further[1] + ": " + further[2]
	default:
		return absence + ": " + further[2]
	}
}
