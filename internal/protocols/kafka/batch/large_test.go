package batch

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

func TestEachUncompressedBatchWithinTheLimitIsDecoded(t *testing.T) {
	large := Decoder{MaxBytes: 512 << 10, Large: true, FIFO: true}
	for name, records := range map[string][]kmsg.Record{
		"smallest records": slices.Repeat([]kmsg.Record{{Key: []byte{}, Value: []byte{}}}, 59_000),
		"smallest headers": slices.Repeat([]kmsg.Record{{Headers: make([]kmsg.Header, 20_000)}}, 13),
	} {
		raw := kafkatest.Batch{Records: records}.Bytes()
		require.InDelta(t, large.MaxBytes-5000, len(raw), 5000, name)
		d, err := large.Decode(nil, raw)
		require.NoError(t, err, name)
		require.Len(t, d.BornTimes, len(records))
	}
}

func TestALargeBatchHasLimitsToo(t *testing.T) {
	for _, p := range packers {
		large := Decoder{MaxBytes: 100_000, Large: true, Work: new(atomic.Int64)}
		decode := func(count, size int) error {
			b := kafkatest.Values(slices.Repeat([]string{strings.Repeat("a", size)}, count)...)
			b.Attributes, b.Pack = p.codec, p.pack
			_, err := large.Decode(nil, b.Bytes())
			return err
		}
		require.NoError(t, decode(30, 50_000))
		require.InDelta(t, 1_500_000, large.Work.Load(), 1000)
		require.ErrorContains(t, decode(33, 50_000), "more than 1600000 bytes")
		require.Greater(t, large.Work.Load(), int64(3_000_000), "a refused batch counts too")
		require.ErrorContains(t, decode(1, 100_000), "record 0 has 100022 bytes as a message, the limit is 100000")
		require.ErrorIs(t, decode(40_000, 0), ErrTooLarge)
	}
	_, err := Decoder{MaxBytes: 1000, Large: true}.Decode(nil, kafkatest.Values(make([]string, 200)...).Bytes())
	require.ErrorContains(t, err, "the limit is 1000 (max-message-bytes)")
}
