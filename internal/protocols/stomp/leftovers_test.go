package stomp_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

func TestAnEndedSubscriptionLeavesNoTopicAndNoGroup(t *testing.T) {
	r := newRig(t, 1, nil)
	names := func() []string {
		a := r.servers[0].Broker().Admin(broker.ServerCaller())
		return slices.Sorted(slices.Values(slices.Concat(a.TopicNames(), a.GroupNames())))
	}
	before, c := names(), r.dial(t)
	c.call(frame.Subscribe, "id", "leaves", "destination", "/topic/news")
	c.call(frame.Subscribe, "id", "stays", "destination", "/exchange/amq.fanout")
	require.Greater(t, len(names()), len(before))
	c.call(frame.Unsubscribe, "id", "leaves")
	c.Close()
	testcluster.Until(t, func() error {
		if now := names(); !slices.Equal(now, before) {
			return fmt.Errorf("the server has %q, and has had %q", now, before)
		}
		return nil
	})
}
