//go:build deploy

package deploy

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// sendByKafka sends a record to each partition of the topic orders, at the address that the metadata name. resolve checks and resolves such a host.
func sendByKafka(t *testing.T, bootstrap, secret string, resolve func(host string) string) {
	connect := func(address string) *kafkatest.Conn {
		c, err := kafkatest.Dial(address)
		require.NoError(t, err)
		t.Cleanup(func() { c.Close() })
		if secret != "" {
			require.NoError(t, c.SignIn("admin", secret))
		}
		return c
	}
	first := connect(bootstrap)
	testcluster.Until(t, func() error { // the lead of a new cluster's shards still moves
		m, err := kafkatest.Do[*kmsg.MetadataResponse](first, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}})
		require.NoError(t, err)
		if len(m.Topics[0].Partitions) == 0 {
			return errors.New("the topic has no partitions")
		}
		for _, p := range m.Topics[0].Partitions {
			at := slices.IndexFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == p.Leader })
			if at < 0 {
				return errors.New("a partition has no leader")
			}
			leader := connect(fmt.Sprint(resolve(m.Brokers[at].Host), ":", m.Brokers[at].Port))
			sent, err := kafkatest.Do[*kmsg.ProduceResponse](leader, kafkatest.Produce("orders", p.Partition, kafkatest.Values("x").Bytes()))
			require.NoError(t, err)
			if code := sent.Topics[0].Partitions[0].ErrorCode; code != 0 {
				return fmt.Errorf("the send is refused with code %d", code)
			}
		}
		return nil
	})
}

// insideAddress accepts only the addresses of containers.
func insideAddress(t *testing.T, nodes []*container) func(host string) string {
	return func(host string) string {
		require.True(t, slices.ContainsFunc(nodes, func(c *container) bool { return c.host.address == host }), host)
		return host
	}
}
