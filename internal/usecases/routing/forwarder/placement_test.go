package forwarder

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/message"
)

var fromThird = &routed.Source{Topic: routed.Topic{Name: "source"}, Shard: "a", Queue: 3}

// queuesOf returns the queues that get the copies of many keys.
func queuesOf(p placement, flag int32, property string, keep func(key []byte) bool) (all map[int32]bool) {
	all, placer := map[int32]bool{}, newPlacer(&p, fromThird)
	for i := range 300 {
		if key := fmt.Sprint("key-", i); keep == nil || keep([]byte(key)) {
			_, queue := placer.place(&message.Record{SysFlag: flag, Properties: message.AppendProperty(nil, property, key)})
			all[queue] = true
		}
	}
	return all
}

func TestALinkOfTheLastReleaseMovesNoKey(t *testing.T) {
	var e epoch
	require.NoError(t, json.Unmarshal([]byte(`{"number":"7","route":{"a":6}}`), &e))
	require.Equal(t, map[int32]bool{int32(hashOfQueue(fromThird) % 6): true}, queuesOf(e.placement, message.FlagKafkaKey, message.PropertyKeys, nil))
	require.Len(t, queuesOf(e.placement, 0, message.PropertyShardingKey, nil), 6)
	stored, err := json.Marshal(e)
	require.NoError(t, err)
	require.JSONEq(t, `{"number":"7","route":{"a":6}}`, string(stored))
}

func TestOnlyTheKeysOfKafkaAreOrderKeys(t *testing.T) {
	p := placement{Route: resizing.Route{"a": 6}, Origin: &origin{Number: 8}}
	require.Len(t, queuesOf(p, message.FlagKafkaKey, message.PropertyKeys, nil), 6)
	require.Equal(t, map[int32]bool{2: true}, queuesOf(p, 0, message.PropertyKeys, nil))
	placer := newPlacer(&p, fromThird)
	_, queue := placer.place(&message.Record{SysFlag: message.FlagKafkaKey, Properties: message.AppendProperty(nil, message.PropertyKeys, orderkey.EncodedPrefix)})
	require.EqualValues(t, 2, queue, "an empty key is none")
}

func TestEqualTopicsKeepThePartitionWhateverTheProducersPartitioner(t *testing.T) {
	to := func(width int32) placement {
		route := resizing.Route{"a": width}
		return placement{Route: route, Layout: orderkey.Layout{Partitioner: orderkey.Murmur2, Partitions: route.Queues(), ByKeys: true}, Origin: &origin{3, 6}}
	}
	require.Equal(t, map[int32]bool{3: true}, queuesOf(to(6), message.FlagKafkaKey, message.PropertyKeys, nil))
	follows := func(key []byte) bool { return orderkey.Murmur2.Index(key, 6) == 3 }
	require.Equal(t, map[int32]bool{3: true, 9: true}, queuesOf(to(12), message.FlagKafkaKey, message.PropertyKeys, follows), "they follow the destination's growth")
}
