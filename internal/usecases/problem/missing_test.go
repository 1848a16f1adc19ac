package problem

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

func TestAMissingTopicOrGroupIsWordedInOneWay(t *testing.T) {
	for want, err := range map[string]error{
		`there is no topic "a.b"`:             refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist, apply first please!", []byte("a|b")),
		`there is no group "a.b 1"`:           refusal.Missing(refusal.GroupNotFound, "subscription group not exist, %s", "a|b%201"),
		"shard s has no queue 9 of topic a.b": refusal.New(refusal.TopicNotFound, "shard s has no queue 9 of topic a|b"),
	} {
		require.Equal(t, want, Of(err).Cause)
	}
}
