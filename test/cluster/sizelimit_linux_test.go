package cluster_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// setKafkaSize sets retention.bytes of the topic limited with Kafka's protocol.
func (n *node) setKafkaSize(bytes string) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "limited",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.bytes", Value: &bytes}},
	}
	eventually(n.t, func() error {
		ready, err := localcluster.ReadReady(n.server.ReadyFile())
		if err != nil {
			return err
		}
		c, err := kafkatest.Dial(ready.Addresses["kafka"])
		if err != nil {
			return err
		}
		defer c.Close()
		request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
		answer, err := kafkatest.Do[*kmsg.IncrementalAlterConfigsResponse](c, request)
		if err != nil {
			return err
		}
		return errorUnless(answer.Resources[0].ErrorCode == 0, kafkatest.Text(answer.Resources[0].ErrorMessage))
	})
}

// A leader of 1.0.0 would ignore a limit for each queue, and let the topic grow.
func TestKafkasSizeLimitHoldsBesideANodeOfTheLastRelease(t *testing.T) {
	release := released(t, previousVariable)
	t.Parallel()
	g := newGroup(t).running(release)
	for _, n := range g {
		n.withKafka()
	}
	g.form(1)
	upgrade := func(n *node) {
		n.stop()
		n.program = []string{binary}
		n.start(g.join())
		g.awaitWhole()
	}
	n := g[0]
	upgrade(n)
	n.runOwn("", "topic", "create", "limited", "--queues=2")
	n.setKafkaSize("1000")
	n.awaitAnswer("retention.bytes=2000", "topic", "show", "limited")

	upgrade(g[1])
	upgrade(g[2])
	eventually(t, func() error { // until the node knows the formats of the others
		n.setKafkaSize("1000")
		shown, err := n.ask("topic", "show", "limited")
		return errors.Join(err, errorUnless(strings.Contains(shown, "retention.queue.bytes=1000"), shown))
	})
	require.NotContains(t, n.must("topic", "show", "limited"), "retention.bytes")
}
