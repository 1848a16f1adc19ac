package batch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/message"
)

var decoder = Decoder{MaxBytes: 1 << 20}

// encode gives the members of a batch as a consumer gets them.
func encode(d *Decoded) []byte {
	e, members := NewEncoder(make([]byte, 0, len(d.Members)), 0), message.NewBatchReader(d.Members)
	var r Record
	for i, time := range d.BornTimes {
		_, body, properties, _ := members.Next()
		r.Set(body, properties)
		e.Add(message.QueueOffset(i), time, &r)
	}
	return e.Finish(message.QueueOffset(len(d.BornTimes)))
}

func requireRoundTrip(t testing.TB, raw []byte, d *Decoded) {
	sent, _, err := kafkatest.Parse(raw)
	require.NoError(t, err)
	got, _, err := kafkatest.Parse(encode(d))
	require.NoError(t, err)
	for i := range sent {
		sent[i].Offset = int64(i)
	}
	require.Equal(t, sent, got)
}

func headers(pairs ...string) (list []kmsg.Header) {
	for pair := range slices.Chunk(pairs, 2) {
		list = append(list, kmsg.Header{Key: pair[0], Value: []byte(pair[1])})
	}
	return list
}

func TestRecordsHaveNaturalPropertiesAndComeBackExactly(t *testing.T) {
	value := []byte("v")
	for want, r := range map[string]kmsg.Record{
		"":                                  {},
		"METAQ_EMPTY=true;":                 {Value: []byte{}},
		"KEYS=订单 1;TAGS=paid;__TypeId__=x;": {Key: []byte("订单 1"), Value: value, Headers: headers("TAGS", "paid", "__TypeId__", "x"), TimestampDelta64: -5},
		"KEYS=base64:;":                     {Key: []byte{}, Value: value},
		"KEYS=base64:AAL/;":                 {Key: []byte{0, 2, 0xff}},
		"KEYS=base64:YmFzZTY0OkFBTC8=;":     {Key: []byte("base64:AAL/")},
		"METAQ_HEADER_0=YQ==:MQ==;a=2;":     {Headers: headers("a", "1", "a", "2")},
		"METAQ_HEADER_0=YQ==:-;METAQ_HEADER_1=:;METAQ_HEADER_2=Yg==:AQ==;": {Headers: append([]kmsg.Header{{Key: "a"}}, headers("", "", "b", "\x01")...)},
		"METAQ_HEADER_0=REVMQVk=:Mw==;METAQ_HEADER_1=S0VZUw==:aw==;":       {Headers: headers("DELAY", "3", "KEYS", "k")},
		"METAQ_HEADER_0=TUVUQVFfRU1QVFk=:eA==;":                            {Headers: headers("METAQ_EMPTY", "x")},
		"METAQ_HEADER_0=X19TVEFSVERFTElWRVJUSU1F:MQ==;":                    {Headers: headers("__STARTDELIVERTIME", "1")},
	} {
		raw := kafkatest.Batch{Records: []kmsg.Record{r}, Time: 1000}.Bytes()
		d, err := decoder.Decode(nil, raw)
		require.NoError(t, err)
		members := message.NewBatchReader(d.Members)
		_, _, properties, _ := members.Next()
		require.Equal(t, want, strings.NewReplacer("\x01", "=", "\x02", ";").Replace(string(properties)))
		requireRoundTrip(t, raw, d)
	}
}

func TestManyRepeatedHeadersKeepTheirOrder(t *testing.T) {
	var r kmsg.Record
	for i := range 40 {
		r.Headers = append(r.Headers, headers(fmt.Sprint("h", i%7), fmt.Sprint(i))...)
	}
	raw := kafkatest.Batch{Records: []kmsg.Record{r}}.Bytes()
	d, err := decoder.Decode(nil, raw)
	require.NoError(t, err)
	requireRoundTrip(t, raw, d)
	require.Equal(t, 33, bytes.Count(d.Members, []byte(encodedHeader)))
}

func TestARocketMessageShowsOnlyWhatItsProducerHasSet(t *testing.T) {
	var r Record
	r.Set([]byte("b"), []byte("UNIQ_KEY\x011\x02WAIT\x01true\x02__SHARDINGKEY\x01g\x02TAGS\x01t\x02region\x01eu\x02METAQ_HEADER_0\x01?\x02"))
	require.Equal(t, Record{[]byte("g"), []byte("b"), []Header{
		{[]byte("TAGS"), []byte("t")}, {[]byte("region"), []byte("eu")}, {[]byte("METAQ_HEADER_0"), []byte("?")},
	}}, r)
}

var packers = []struct {
	codec int16
	pack  func([]byte) []byte
}{
	{codecGzip, func(b []byte) []byte {
		var out bytes.Buffer
		w := gzip.NewWriter(&out)
		w.Write(b)
		w.Close()
		return out.Bytes()
	}},
	{codecSnappy, func(b []byte) []byte { return s2.EncodeSnappy(nil, b) }},
	{codecSnappy, func(b []byte) []byte {
		out := []byte(xerialMagic + "\x00\x00\x00\x01\x00\x00\x00\x01")
		for block := range slices.Chunk(b, 32<<10) {
			block = s2.EncodeSnappy(nil, block)
			out = append(binary.BigEndian.AppendUint32(out, uint32(len(block))), block...)
		}
		return out
	}},
	{codecLZ4, func(b []byte) []byte {
		var out bytes.Buffer
		w := lz4.NewWriter(&out)
		w.Write(b)
		w.Close()
		return out.Bytes()
	}},
	{codecZstd, func(b []byte) []byte { return zstd.EncodeTo(nil, b) }},
}

func TestEachCompressionIsUnpackedUpToTheLimit(t *testing.T) {
	for _, p := range packers {
		b := kafkatest.Values(strings.Repeat("a", 100_000), "b")
		plain := b.Bytes()
		b.Attributes, b.Pack = p.codec, p.pack
		d, err := decoder.Decode(nil, b.Bytes())
		require.NoError(t, err)
		requireRoundTrip(t, plain, d)

		_, err = Decoder{MaxBytes: 50_000}.Decode(nil, b.Bytes())
		require.ErrorIs(t, err, ErrTooLarge)
		require.ErrorContains(t, err, "50000 bytes (max-message-bytes)")
		b.Pack = func(records []byte) []byte { packed := p.pack(records); return packed[:len(packed)/2] }
		_, err = decoder.Decode(nil, b.Bytes())
		require.ErrorIs(t, err, ErrCorrupt, p.codec)
	}
}

func TestBadBatchesAreRefused(t *testing.T) {
	good := kafkatest.Values("a", "b").Bytes()
	with := func(at int, b ...byte) []byte {
		raw := bytes.Clone(good)
		copy(raw[at:], b)
		return raw
	}
	for name, c := range map[string]struct {
		raw  []byte
		want error
	}{
		"nothing":        {nil, ErrInvalid},
		"cut off":        {good[:len(good)-1], ErrInvalid},
		"newer format":   {with(magicAt, 3), ErrCorrupt},
		"checksum":       {with(len(good)-2, 'x'), ErrCorrupt},
		"old format":     {with(magicAt, 1), ErrFormat},
		"two batches":    {slices.Concat(good, good), ErrInvalid},
		"no records":     {kafkatest.Values().Bytes(), ErrInvalid},
		"more records":   {kafkatest.Seal(append(bytes.Clone(good), 0)), ErrInvalid},
		"offsets":        {kafkatest.Seal(with(HeadBytes+3, 2)), ErrInvalid},
		"compression":    {kafkatest.Seal(with(crcEnd+1, 5)), ErrCompression},
		"no producer":    {kafkatest.Seal(with(crcEnd+1, transactionalFlag)), ErrInvalid},
		"control batch":  {kafkatest.Seal(with(crcEnd+1, controlFlag)), ErrInvalid},
		"no sequence":    {kafkatest.Seal(with(producerAt, 0)), ErrInvalid},
		"many records":   {kafkatest.Values(make([]string, message.MaxBatch+1)...).Bytes(), ErrTooLarge},
		"large as store": {kafkatest.Values(slices.Repeat([]string{"0123456789012345678"}, 30_000)...).Bytes(), ErrTooLarge},
		"large key":      {kafkatest.Batch{Records: []kmsg.Record{{Key: make([]byte, 900_000)}}}.Bytes(), ErrTooLarge},
	} {
		_, err := decoder.Decode(nil, c.raw)
		require.ErrorIs(t, err, c.want, name)
	}
}

func TestABatchTakesItsConsumerPastGaps(t *testing.T) {
	e := NewEncoder(nil, 10)
	e.Add(10, 5, &Record{})
	e.Add(14, 3, &Record{})
	records, next, err := kafkatest.Parse(e.Finish(20))
	require.NoError(t, err)
	require.Equal(t, []kafkatest.Record{{Offset: 10, Time: 5}, {Offset: 14, Time: 3}}, records)
	require.EqualValues(t, 20, next)
	require.False(t, e.Reaches(10+1<<31))
}

func FuzzDecode(f *testing.F) {
	b := kafkatest.Batch{Records: []kmsg.Record{{Key: []byte("k"), Value: []byte("v"), Headers: headers("a", "1", "a", "\x02")}, {}}}
	f.Add(b.Bytes())
	for _, p := range packers {
		b.Attributes, b.Pack = p.codec, p.pack
		f.Add(b.Bytes())
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if len(raw) >= HeadBytes {
			kafkatest.Seal(raw)
		}
		d, err := decoder.Decode(nil, raw)
		if err != nil {
			_, _ = Decoder{MaxBytes: 64 << 10, Large: true}.Decode(nil, raw)
			return
		}
		again, err := decoder.Decode(nil, encode(d))
		require.NoError(t, err)
		require.Equal(t, d, again)
	})
}

func BenchmarkConvert(b *testing.B) {
	raw := kafkatest.Values(slices.Repeat([]string{strings.Repeat("x", 100)}, 1000)...).Bytes()
	d, _ := decoder.Decode(nil, raw)
	for name, convert := range map[string]func(){"decode": func() { decoder.Decode(nil, raw) }, "encode": func() { encode(d) }} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(raw)))
			for b.Loop() {
				convert()
			}
		})
	}
}
