package problem

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/metaqio/metaq/internal/broker/refusal"
)

func TestAMissingTopicOrGroupIsWordedInOneWay(t *testing.T) {
	const topic, group = `there is no topic "a.b"`, `there is no group "a.b 1"`
	for text, want := range map[string]string{
		`there is no topic "a|b"`:                            topic,
		"topic[a|b] not exist, apply first please!":          topic,
		"the topic a|b not exist, apply first please!":       topic,
		"topic[a|b] not exist":                               topic,
		"Topic a|b not exist!":                               topic,
		"recall failed, the topic[a|b] not exist":            topic,
		"topic[a|b] not exist, it was deleted meanwhile":     topic + ": it was deleted meanwhile",
		"topic[a|b] not exist on broker-b: get it again":     topic + " on shard broker-b: get it again",
		"topic a|b does not exist, and nothing creates that": "topic a.b does not exist, and nothing creates that",
		"shard s has no queue 9 of topic a|b":                "shard s has no queue 9 of topic a.b",
	} {
		assert.Equal(t, want, Of(refusal.New(refusal.TopicNotFound, "%s", text)).Cause, text)
	}
	for text, want := range map[string]string{
		`there is no group "a|b%201"`:                                      group,
		"subscription group [a|b%201] does not exist, apply first please!": group,
		"subscription group [a|b%201] not exist":                           group,
		"subscription group not exist, a|b%201":                            group,
		"Group a|b%201 not exist!":                                         group,
		"subscription group not exist, a|b%201: it was deleted meanwhile":  group + ": it was deleted meanwhile",
	} {
		assert.Equal(t, want, Of(refusal.New(refusal.GroupNotFound, "%s", text)).Cause, text)
	}
}
