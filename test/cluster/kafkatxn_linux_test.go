package cluster_test

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// atLeader repeats a request at the leader of a partition until it succeeds.
func (n *node) atLeader(topic string, partition int, request func(*kafkatest.Conn) error) {
	eventually(n.t, func() error {
		c, err := n.dialLeader(topic, partition)
		if err != nil {
			return err
		}
		defer c.Close()
		return request(c)
	})
}

// atCoordinator is atLeader for the control shard, which has a topic's first partition.
func (n *node) atCoordinator(p *kafkatest.Producer, request func(*kafkatest.Conn) error) {
	n.atLeader(p.TransactionalID, 0, request)
}

// begin stores a record on stateShard, in the topic that has the name of the transactional ID.
func (n *node) begin(p *kafkatest.Producer) {
	n.atCoordinator(p, p.Init)
	n.atLeader(p.TransactionalID, statePartition, func(c *kafkatest.Conn) error { return p.Send(c, p.TransactionalID, statePartition, "never committed") })
}

// hiddenOffsets returns the end of a topic's queue on stateShard, in which a consumer must find no message.
func (n *node) hiddenOffsets(topic string) (end int64) {
	n.admin(func(ctx context.Context, a *admin.Client) error {
		route, err := a.Route(ctx, topic)
		for _, q := range route.ReadQueues() {
			var page admin.Pulled
			if page, err = a.Pull(ctx, q, 0, 32, "*", 0); err != nil {
				return err
			}
			require.Empty(n.t, page.Messages)
			end += page.Max
		}
		return err
	})
	return end
}

func openTransactionKind() stateKind {
	const topic = "undecided"
	p := &kafkatest.Producer{TransactionalID: topic}
	return stateKind{
		topic: topic, blocks: "1 Kafka transactions are open",
		plant: func(n *node) { n.begin(p) },
		has: func(n *node) (mayGoOn bool) {
			n.atCoordinator(p, func(c *kafkatest.Conn) error {
				err := p.AddPartition(c, topic, statePartition)
				mayGoOn = err == nil
				if errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerIDMapping) {
					return nil
				}
				return err
			})
			n.hiddenOffsets(topic)
			var open manage.Page[kafkatxn.Transaction]
			n.do(http.MethodGet, "/kafka-transactions", nil, &open)
			return mayGoOn && slices.ContainsFunc(open.Items, func(t kafkatxn.Transaction) bool { return slices.Contains(t.Topics, topic) })
		},
		finish: func(n *node) { n.must("txn", "kafka", "abort", topic, "--yes") },
	}
}

func abortedKind() stateKind {
	const topic = "aborted"
	return stateKind{
		topic: topic,
		plant: func(n *node) {
			p := &kafkatest.Producer{TransactionalID: topic}
			n.begin(p)
			n.atCoordinator(p, func(c *kafkatest.Conn) error { return p.End(c, false) })
		},
		has:    func(n *node) bool { return n.hiddenOffsets(topic) == 1 },
		finish: func(*node) {},
	}
}
