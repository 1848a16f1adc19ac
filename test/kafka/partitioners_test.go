//go:build kafka

package kafka_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	metaq "github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

// keyed is a topic to which each way sends the same keys. The value of a record names its way.
type keyed struct {
	*scene
	partitioner string
	keys        []string
	official    func(s *scene, keys []string, value string)
	rocket      *metaq.Client
	producer    *metaq.Producer
}

func TestPartitioners(t *testing.T) {
	server := startMetaQ(t, 3, nil)
	java := newJava.start(t, server)
	for partitioner, official := range map[string]func(*scene, []string, string){"murmur2": sendByJava, "crc32": sendByKcat, "fnv1a": sendBySarama} {
		t.Run(partitioner, func(t *testing.T) {
			k := &keyed{scene: newScene(t, server, newJava, java), partitioner: partitioner, official: official}
			k.topic = partitioner
			for i := range 1000 {
				k.keys = append(k.keys, fmt.Sprint([]string{"k", "order-", "订单"}[i%3], i))
			}
			k.rocket = must(metaq.New(k.address()))
			defer k.rocket.Close()
			k.producer = must(k.rocket.Producer())
			k.create(k.topic, 7)
			ways := map[string]func(string){
				"official": func(way string) { official(k.scene, k.keys, way) }, "http-keys": k.byHTTP, "http-order-key": k.byHTTP, "exchange": k.byHTTP,
				"go-keys": k.byGo, "go-order-key": k.byGo, "command": k.byCommand, "narrow-binding": k.byBinding, "equal-binding": k.byBinding,
				"acknowledge-and-send": k.byAckAndSend,
			}
			for way, send := range ways {
				send(way)
			}
			k.requireOnePartition(len(ways))
		})
	}
}

func lines(keys []string, value string) string {
	return strings.Join(keys, "\t"+value+"\n") + "\t" + value + "\n"
}

func sendByJava(s *scene, keys []string, value string) {
	s.tool("ConsoleProducer", "--topic NAME --reader-property parse.key=true", lines(keys, value))
}

func sendByKcat(s *scene, keys []string, value string) {
	cmd := localcluster.Command(s.Context(), "kcat", "-b", s.server.brokers, "-P", "-t", s.topic, "-K", "\t")
	cmd.Stdin = strings.NewReader(lines(keys, value))
	out, err := cmd.CombinedOutput()
	require.NoError(s, err, "%s", out)
}

func sendBySarama(s *scene, keys []string, value string) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	producer := must(sarama.NewSyncProducer(strings.Split(s.server.brokers, ","), config))
	defer producer.Close()
	var records []*sarama.ProducerMessage
	for _, key := range keys {
		records = append(records, &sarama.ProducerMessage{Topic: s.topic, Key: sarama.StringEncoder(key), Value: sarama.StringEncoder(value)})
	}
	require.NoError(s, producer.SendMessages(records))
}

func (k *keyed) address() string { return k.server.nodes[0].Ready.Addresses["nameserver"] }

func (k *keyed) command(args ...string) error {
	if out, err := localcluster.Command(k.Context(), os.Getenv("METAQ_BIN"), append(args, "--server", k.address())...).CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", args, err, out)
	}
	return nil
}

// create makes a topic in two steps, so that its partitions are not in the order of its shards.
func (k *keyed) create(topic string, partitions int) *scene {
	s := *k.scene
	s.topic = topic
	s.prepare(partitions - 2)
	require.NoError(k, must(k.server.admin.UpdatePartitions(k.Context(), partitions, topic)).Error())
	s.partitions = partitions
	s.awaitEnds(0)
	if k.partitioner != "murmur2" { // the default
		require.NoError(k, k.command("topic", "update", topic, "--attribute", "partitioner="+k.partitioner))
	}
	return &s
}

func (k *keyed) byHTTP(way string) {
	var messages []messaging.Outgoing
	for _, key := range k.keys {
		m := messaging.Outgoing{Body: &way, Keys: []string{key}}
		if way == "http-order-key" {
			m.Keys, m.OrderKey = nil, key
		}
		messages = append(messages, m)
	}
	path := "/topics/" + k.topic + "/batch"
	if way == "exchange" {
		path = "/exchanges/" + k.topic + "/publish"
		require.NoError(k, k.command("route", "exchange", "create", k.topic))
		require.NoError(k, k.command("route", "bind", "exchange:"+k.topic, k.topic))
	}
	k.server.request(k.T, http.MethodPost, path, map[string]any{"messages": messages})
}

func (k *keyed) byGo(way string) {
	for _, key := range k.keys {
		m := &metaq.Message{Topic: k.topic, Body: []byte(way), Keys: []string{key}}
		if way == "go-order-key" {
			m.Keys, m.OrderKey = nil, key
		}
		k.producer.SendAsync(k.Context(), m, nil)
	}
	require.NoError(k, k.producer.Flush(k.Context()))
}

func (k *keyed) byCommand(way string) {
	var all errgroup.Group
	all.SetLimit(4)
	for _, key := range k.keys {
		all.Go(func() error { return k.command("message", "send", "--topic", k.topic, "--key", key, "--body", way) })
	}
	require.NoError(k, all.Wait())
}

func (k *keyed) byBinding(way string) {
	source := k.create(k.topic+"-"+way, map[string]int{"narrow-binding": 4, "equal-binding": 7}[way])
	require.NoError(k, k.command("route", "bind", source.topic, k.topic))
	k.official(source, k.keys, way)
}

// byAckAndSend tries each key with an input of each shard. Only the shard that has the key's queue may store it.
func (k *keyed) byAckAndSend(way string) {
	source := k.create(k.topic+"-inputs", 8)
	for partition := range int32(8) {
		for range k.keys {
			k.server.franz.Produce(k.Context(), &kgo.Record{Topic: source.topic, Partition: partition, Value: []byte("input")}, nil)
		}
	}
	require.NoError(k, k.server.franz.Flush(k.Context()))
	receiver := must(k.rocket.Receiver(k.topic, metaq.Subscribe(source.topic, ""), metaq.FromFirst()))
	defer receiver.Close()
	ctx, cancel := context.WithTimeout(k.Context(), patience)
	defer cancel()
	inputs := map[string][]*metaq.Delivery{} // by shard
	for _, key := range k.keys {
		for len(inputs) < 3 || len(inputs["broker-a"])*len(inputs["broker-b"])*len(inputs["broker-c"]) == 0 {
			for _, d := range must(receiver.Receive(ctx, 1)) {
				inputs[d.Broker] = append(inputs[d.Broker], d)
			}
		}
		stored := 0
		for shard, list := range inputs {
			if err := receiver.AckAndSend(ctx, k.producer, list[:1], &metaq.Message{Topic: k.topic, OrderKey: key, Body: []byte(way)}); err != nil {
				require.ErrorContains(k, err, "belongs to shard")
			} else {
				stored, inputs[shard] = stored+1, list[1:]
			}
		}
		require.Equal(k, 1, stored, key)
	}
}

func (k *keyed) requireOnePartition(ways int) {
	reader := must(kgo.NewClient(kgo.SeedBrokers(strings.Split(k.server.brokers, ",")...), kgo.ConsumeTopics(k.topic)))
	defer reader.Close()
	ctx, cancel := context.WithTimeout(k.Context(), patience)
	defer cancel()
	found := map[string]map[string]int32{} // the partition by key and way
	for count := 0; count < ways*len(k.keys); {
		fetches := reader.PollFetches(ctx)
		require.NoError(k, fetches.Err(), "after %d records", count)
		for _, r := range fetches.Records() {
			if found[string(r.Key)] == nil {
				found[string(r.Key)] = map[string]int32{}
			}
			found[string(r.Key)][string(r.Value)] = r.Partition
			count++
		}
	}
	var used []int32
	for _, key := range k.keys {
		require.Len(k, found[key], ways, key)
		for way, partition := range found[key] {
			require.Equal(k, found[key]["official"], partition, "key %s by %s", key, way)
		}
		used = append(used, found[key]["official"])
	}
	require.Len(k, slices.Compact(slices.Sorted(slices.Values(used))), 7)
}
