package orderkey

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/metaqio/metaq/message"
)

// test/kafka compares all partitioners with their own clients.
func TestMurmur2ChoosesAsAClientOfKafkaDoes(t *testing.T) {
	other := kgo.StickyKeyPartitioner(nil).ForTopic("T")
	for i := range 2000 {
		key := fmt.Appendf(nil, "%.*s%d", i%9, "\x00\xffkey 订单", i)
		require.Equal(t, other.Partition(&kgo.Record{Key: key}, 1+i%50), Murmur2.Index(Encode(key), 1+i%50), "%q", key)
	}
}

func TestTheOtherPartitionersHashAsTheirStandardsSay(t *testing.T) {
	require.Equal(t, 0xcbf43926%1000, CRC32.Index([]byte("123456789"), 1000))
	require.Equal(t, (1<<32-0xe40c292c)%1000, FNV1a.Index([]byte("a"), 1000), "sarama takes the hash for a signed number")
}

func TestAKeyGoesToItsPartitionWhileThatTakesMessages(t *testing.T) {
	l := Layout{Partitioner: CRC32, Partitions: Queues{{"b", 0, 2}, {"a", 0, 1}, {"b", 2, 1}}}
	all, some := Queues{{"a", 0, 1}, {"b", 0, 3}}, Queues{{"b", 0, 2}}
	for i := range 100 {
		key := fmt.Append(nil, i)
		partition := CRC32.Index(key, 4)
		require.Equal(t, []int{1, 2, 0, 3}[partition], l.Index(key, all))
		require.Equal(t, partition%2, l.Index(key, some))
		require.Equal(t, Queue(key, 4), new(Layout).Index(key, all))
	}
}

func TestKeysStandInForAnOrderKeyOnlyWhereTheLayoutSaysSo(t *testing.T) {
	keys := message.AppendProperty(nil, message.PropertyKeys, "k")
	both := message.AppendProperty(keys, message.PropertyShardingKey, "o")
	require.Empty(t, new(Layout).KeyOf(keys))
	require.Equal(t, "k", string((&Layout{ByKeys: true}).KeyOf(keys)))
	require.Equal(t, "o", string((&Layout{ByKeys: true}).KeyOf(both)))
}

func FuzzParseLayout(f *testing.F) {
	f.Add((&Layout{Murmur2, Queues{{"a", 0, 2}}, true}).Text())
	f.Add(`{"partitioner":"fnv1a","partitions":[{"shard":"a","first":-1,"count":-5},{"shard":"a","first":2147483647,"count":9}]}`)
	f.Add(`{"partitioner":"later"}`)
	f.Fuzz(func(t *testing.T, text string) {
		l, err := ParseLayout([]byte(text))
		if err != nil {
			return
		}
		require.True(t, l.Partitioner == "" || l.Partitioner.IsKafkas())
		require.Contains(t, []int{0, 1, 2}, l.Index([]byte(text), Queues{{"a", 0, 3}}))
	})
}
