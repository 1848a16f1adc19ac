package table

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func write(t testing.TB, compression string, records ...message.Record) []byte {
	var file bytes.Buffer
	w := NewWriter(&file, "broker-a", compression)
	for _, r := range records {
		require.NoError(t, w.Add(&r, r.Body))
	}
	require.NoError(t, w.Close())
	return file.Bytes()
}

func open(file []byte) (*Reader, error) { return NewReader(bytes.NewReader(file), int64(len(file))) }

func readAll(file []byte) (all []Message, err error) {
	r, err := open(file)
	for err == nil {
		var m Message
		if m, err = r.Next(); err == nil {
			all = append(all, m)
		} else if errors.Is(err, io.EOF) {
			return all, nil
		}
	}
	return all, err
}

var samples = []message.Record{
	{
		QueueID: 3, QueueOffset: 7, Flag: -5, BornTime: math.MaxInt64, StoreTime: 1234, Body: []byte("\x00\xff"),
		Properties: []byte("UNIQ_KEY\x01id\x02TAGS\x01新\x02KEYS\x01 a  b\x02z\x01old\x02DELAY\x013\x02a\x01\xffx\x02z\x01new\x02TIMER_OWN\x01kept"),
	},
	{Body: []byte{}},
	{Properties: []byte("KEYS\x01 ")},
}

func TestRowsKeepWhatTheProducerSent(t *testing.T) {
	for _, compression := range Compressions {
		file := write(t, compression, samples...)
		got, err := readAll(file)
		require.NoError(t, err)
		require.Equal(t, []Message{
			{
				Shard: "broker-a", Queue: 3, Flag: -5, ID: "id", Tag: "新", Keys: []string{"a", "b"}, Body: []byte("\x00\xff"),
				Properties: [][2]string{{"TIMER_OWN", "kept"}, {"a", "\ufffdx"}, {"z", "new"}},
			},
			{Shard: "broker-a", Body: []byte{}},
			{Shard: "broker-a"},
		}, got)
		rows, err := parquet.Read[row](bytes.NewReader(file), int64(len(file)))
		require.NoError(t, err)
		require.Equal(t, []int64{7, lastMillisecond * 1000, 1234000}, []int64{rows[0].Offset, rows[0].Born, rows[0].Stored})
	}
}

func TestLargeBodiesFillRowGroupsAndNotTheFooter(t *testing.T) {
	records := make([]message.Record, 5)
	for i := range records {
		records[i].Body = bytes.Repeat([]byte{byte(i)}, groupBytes/2)
	}
	file := write(t, "zstd", records...)
	require.Less(t, len(file), 64<<10)
	r, err := open(file)
	require.NoError(t, err)
	require.Len(t, r.file.RowGroups(), 3)
	got, err := readAll(file)
	require.NoError(t, err)
	require.Len(t, got, len(records))
	require.True(t, bytes.Equal(records[4].Body, got[4].Body))
}

func TestFilesOfOtherProgramsNeedOnlyABody(t *testing.T) {
	type other struct {
		Amount float64 `parquet:"amount"`
		Body   string  `parquet:"body"`
	}
	type wrong struct {
		Body int64 `parquet:"body"`
	}
	var good, mistyped, without bytes.Buffer
	require.NoError(t, errors.Join(parquet.Write(&good, []other{{1, "text"}}), parquet.Write(&mistyped, []wrong{{1}}), parquet.Write(&without, []struct{ A int }{{1}})))
	got, err := readAll(good.Bytes())
	require.NoError(t, err)
	require.Equal(t, []Message{{Body: []byte("text")}}, got)
	_, err = readAll(mistyped.Bytes())
	require.ErrorContains(t, err, "the column body has the type INT")
	_, err = readAll(without.Bytes())
	require.ErrorContains(t, err, "no column body")
}

func TestDamageNeverChangesOrDropsAMessage(t *testing.T) {
	file := write(t, "snappy", samples[0], samples[0])
	want, err := readAll(file)
	require.NoError(t, err)
	for i := range file {
		_, err := readAll(file[:i])
		require.Error(t, err, "cut at %d", i)
		damaged := bytes.Clone(file)
		damaged[i] ^= 0x55
		got, err := readAll(damaged)
		for _, m := range got {
			require.Equal(t, want[0], m, "byte %d", i)
		}
		require.True(t, err != nil || len(got) == 2, "byte %d", i)
	}
}

func FuzzReader(f *testing.F) {
	f.Add(write(f, "none", samples...))
	f.Fuzz(func(t *testing.T, file []byte) {
		if got, err := readAll(file); err == nil {
			r, _ := open(file)
			require.Len(t, got, int(r.Rows()))
		}
	})
}

func BenchmarkWriter(b *testing.B) {
	records := make([]message.Record, 1024)
	for i := range records {
		props := message.AppendProperty([]byte("WAIT\x01true\x02MSG_REGION\x01DefaultRegion\x02"), message.PropertyUniqueKey, message.NewUniqueKey())
		records[i] = message.Record{QueueOffset: message.QueueOffset(i), Properties: props, Body: fmt.Appendf(nil, "%0100x", i*7919)}
	}
	w := NewWriter(io.Discard, "broker-a", "snappy")
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if r := &records[i%len(records)]; w.Add(r, r.Body) != nil {
			b.FailNow()
		}
	}
}
