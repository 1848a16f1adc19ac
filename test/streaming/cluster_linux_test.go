//go:build streaming

package streaming

import (
	"errors"
	"net"
	"net/http"
	"slices"
	"strconv"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (r *rig) api() *apiclient.Client {
	return &apiclient.Client{Address: r.node.Ready.Addresses["nameserver"]}
}

func (r *rig) call(method, path string, in any) {
	r.eventually(func() error { return r.api().Do(r.context(), method, path, in, nil) })
}

// awaitShards waits until there is a shard for each node.
func (r *rig) awaitShards() {
	r.eventually(func() error {
		shards, err := apiclient.All[map[string]any](r.context(), r.api(), "/shards", 0)
		return errors.Join(err, errorUnless(len(shards) == len(r.nodes), "there are %d shards", len(shards)))
	})
}

func (r *rig) isDrained(group string) error {
	var shown manage.Group
	err := r.api().Do(r.context(), http.MethodGet, "/groups/"+group, nil, &shown)
	return errors.Join(err, errorUnless(shown.Lag == 0 && shown.Missing == nil, "%s has a lag of %d", group, shown.Lag))
}

// killLeader kills the coordinator of transactions, or else another node that leads a shard if there is one. All copies are in sync before.
func (r *rig) killLeader(coordinator bool) *localcluster.Node {
	var address string
	r.eventually(func() error {
		request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("words.in")}}}
		m, err := request.RequestWith(r.context(), r.client)
		if err != nil || len(m.Brokers) < len(r.nodes) || m.ControllerID < 0 || m.Topics[0].ErrorCode != 0 {
			return errors.Join(err, errors.New("a node is missing"))
		}
		id := m.ControllerID
		for _, p := range m.Topics[0].Partitions {
			if len(p.ISR) < len(r.nodes) {
				return errors.New("a copy is not in sync")
			}
			if !coordinator && p.Leader != m.ControllerID {
				id = p.Leader
			}
		}
		b := m.Brokers[slices.IndexFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id })]
		address = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		return nil
	})
	n := r.nodes[slices.IndexFunc(r.nodes, func(n *localcluster.Node) bool { return n.Ready.Addresses["kafka"] == address })]
	r.kill(n.Process)
	return n
}

func (r *rig) restart(n *localcluster.Node) {
	require.NoError(r.t, n.Start())
	require.NoError(r.t, n.AwaitReady(r.context()))
	r.running = append(r.running, n.Process)
}

// fetchCommitted returns some records of a partition, and the next offset. A consumer would not tell when it has passed aborted records.
func (r *rig) fetchCommitted(topic string, partition int32, offset int64) (records []*kgo.Record, next int64) {
	r.eventually(func() error {
		details, err := r.admin.ListTopics(r.context(), topic)
		if err != nil {
			return err
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
		request := kmsg.NewPtrFetchRequest()
		request.IsolationLevel, request.MinBytes, request.MaxWaitMillis = 1, 1, 1000
		request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: details[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		answer, err := request.RequestWith(r.context(), r.client.Broker(int(details[topic].Partitions[partition].Leader)))
		if err != nil {
			return err
		}
		var fetched kgo.FetchPartition
		options := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted()}
		fetched, next = kgo.ProcessFetchPartition(options, &answer.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		records = fetched.Records
		return errors.Join(fetched.Err, errorUnless(next > offset, "offset %d of %s is not served", offset, topic))
	})
	return records, next
}
