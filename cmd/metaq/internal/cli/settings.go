package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/daemon"
)

// kafkaSettings are Kafka's names for settings that have other words here.
var kafkaSettings = map[string]string{
	"retention.ms": "retention-time", "log.retention.ms": "retention-time", "log.retention.hours": "retention-time", "log.retention.bytes": "retention-bytes",
	"ttl": "retention-time", "num.partitions": "default-topic-queues", "partitions": "default-topic-queues", "auto.create.topics.enable": "auto-create-topics",
	"log.dirs": "data", "listeners": "bind", "advertised.listeners": "advertise",
}

var wordOfName = regexp.MustCompile(`[A-Z]?[a-z0-9]+|[A-Z]+`)

// Words splits a name such as updateTopic, list_queues or retention.time into its words, in lower case.
func Words(name string) []string {
	return strings.Fields(strings.ToLower(strings.Join(wordOfName.FindAllString(name, -1), " ")))
}

// HasWords reports whether a name has all words of a text, in any order.
func HasWords(name, text string) bool {
	has, wanted := Words(name), Words(text)
	return len(wanted) > 0 && !slices.ContainsFunc(wanted, func(word string) bool { return !slices.Contains(has, word) })
}

// RelatedSettings lists the settings that a wrong name may stand for, the most likely first.
func RelatedSettings(wrong string) (related []string) {
	const most = 6
	if name, ok := kafkaSettings[wrong]; ok {
		return []string{name}
	}
	for _, s := range daemon.Table {
		if HasWords(s.Name, wrong) || len(Words(wrong)) > 1 && slices.ContainsFunc(s.RocketMQ, func(key string) bool { return HasWords(key, wrong) }) {
			related = append(related, s.Name)
		}
	}
	slices.SortStableFunc(related, func(a, b string) int { return len(Words(a)) - len(Words(b)) })
	if near := daemon.Nearest(wrong); related == nil && near != "" {
		return []string{near}
	}
	return related[:min(len(related), most)]
}
