package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/tools/mirrorcheck"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

// keywords are the values that an argument or flag can have; nil if it has others, or if its command checks them.
type keywords []string

// keywordTable has them by flag or placeholder. An entry that begins with a top command applies only to that.
var keywordTable = map[string]keywords{
	"alarm KIND":           alarmKinds(),
	"alarm CHANNEL":        notify.Channels,
	"alarm --state":        {"pending", "firing", "resolved"},
	"alarm --severity":     {alarm.Warning, alarm.Critical},
	"alarm --silenced":     {"true", "false"},
	"application --kind":   applicationKinds,
	"application --state":  {"pending", "approved", "rejected", "ended"},
	"audit KIND":           audit.Kinds,
	"audit --class":        {string(audit.Changes), string(audit.Reads), string(audit.Routine)},
	"access --role":        {"service", "viewer", "developer", "operator", "administrator"},
	"access --scope":       {"viewer", "developer", "operator", "administrator"},
	"access --policy":      {"custom", "default"},
	"access --action":      {"pub", "sub", "create", "update", "delete", "get", "list"},
	"access --actions":     {"pub", "sub", "create", "update", "delete", "get", "list", "all"},
	"dead-letter --reason": deadLetterReasons,
	"import MECHANISM":     {mirrorcheck.Plain, mirrorcheck.ScramSHA256, mirrorcheck.ScramSHA512},
	"message --reason":     deadLetterReasons,
	"route --type":         {"direct", "fanout", "topic", "headers", "selector"},
}

var (
	applicationKinds  = keywords{string(approval.Topic), string(approval.Group), string(approval.Producer), string(approval.Subscription)}
	deadLetterReasons = keywords{sending.MaxAttempts, sending.GivenUp, sending.TooLargeForRetry, sending.Refused}
)

func alarmKinds() (kinds keywords) {
	for _, k := range alarm.Kinds() {
		kinds = append(kinds, string(k.Kind))
	}
	return kinds
}

// topCommand is the first word after metaq.
func topCommand(cmd *cobra.Command) string { return strings.Fields(cmd.CommandPath())[1] }

// keywordsOf takes the name of a flag, which is empty for an argument, and the placeholder.
func keywordsOf(cmd *cobra.Command, flag, placeholder string) keywords {
	if words, ok := keywordTable[topCommand(cmd)+" --"+flag]; ok {
		return words
	}
	return keywordTable[topCommand(cmd)+" "+placeholder]
}

// check returns the keyword that a value names, in any case and also in the plural.
func (words keywords) check(what, value string) (string, error) {
	if words == nil {
		return value, nil
	}
	is := func(word string) bool {
		return slices.ContainsFunc([]string{"", "s", "es"}, func(ending string) bool { return strings.EqualFold(word+ending, strings.TrimSpace(value)) })
	}
	if i := slices.IndexFunc(words, is); i >= 0 {
		return words[i], nil
	}
	return "", cli.Usagef("%s is %.100q%s; it is one of %s", what, value, nearHint(value, words), strings.Join(words, ", "))
}

func nearHint(wrong string, known []string) string {
	if near := cli.Nearest(wrong, known); near != "" {
		return " (did you mean " + near + "?)"
	}
	return ""
}
