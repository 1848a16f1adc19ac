package shard

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// keySums is a KeyIndex that has a hash for everything that a record's keys come from.
type keySums struct{ KeyIndex }

func (keySums) Topic(name []byte) uint64 { return uint64(crc32.ChecksumIEEE(name)) }

func (keySums) Hashes(dst []uint64, topic uint64, l *Labels) []uint64 {
	return append(dst, topic, uint64(crc32.ChecksumIEEE(l.UniqueKey)), uint64(crc32.ChecksumIEEE(l.Keys)))
}

func frameOf(records ...[]byte) *commitlog.Frame {
	return &commitlog.Frame{Header: commitlog.Header{Kind: commitlog.KindMessages, Count: uint32(len(records))}, Payload: bytes.Join(records, nil)}
}

func record(topic, props, body string, host netip.AddrPort) []byte {
	return message.AppendRecord(nil, &message.Record{
		Topic: []byte(topic), Body: []byte(body), Properties: []byte(props), QueueID: 3, QueueOffset: 12, BornHost: host, StoreHost: host,
	})
}

// What is seen of a record does not depend on the one before it, however alike the two are.
func FuzzSeen(f *testing.F) {
	v4, v6 := netip.MustParseAddrPort("10.0.0.1:1"), netip.MustParseAddrPort("[2001:db8::1]:1")
	props := "TAGS\x01a\x02UNIQ_KEY\x0101234567\x02KEYS\x01k l"
	f.Add(record("T", props, "body", v4))
	f.Add(record("T", props, "", v6))
	f.Add(record(strings.Repeat("t", 200), props, "body", v4))
	f.Add(record("T", "UNIQ_KEY\x01", "", v4))
	f.Add(record("", "\x01\x2e\x02UNIQ_KEY\x01"+strings.Repeat("k", 0x0130-12), "", v4)) // reads as either version
	f.Fuzz(func(t *testing.T, first []byte) {
		if n, err := message.RecordSize(first); err != nil || n != len(first) {
			return
		}
		second := bytes.Clone(first)
		for i := range second {
			before := second[i]
			for _, c := range []byte{0, 1, 2, 'K', before + 1, before ^ 0x10} {
				second[i] = c
				compareSeen(t, first, second)
			}
			second[i] = before
		}
		binary.BigEndian.PutUint32(second[4:], binary.BigEndian.Uint32(first[4:])^message.MagicV1^message.MagicV2)
		compareSeen(t, first, second)
		longer := append(bytes.Clone(first), 0)
		binary.BigEndian.PutUint32(longer, uint32(len(longer)))
		compareSeen(t, first, longer)
		var r message.Record
		if _, err := r.Parse(first); err == nil {
			r.Body = append(bytes.Clone(r.Body), "more"...)
			compareSeen(t, first, message.AppendRecord(nil, &r))
		}
	})
}

func compareSeen(t *testing.T, first, second []byte) {
	s := &Shard{opts: Options{Keys: keySums{}}}
	alone := s.look(frameOf(second)).(*parsedFrame)
	both := s.look(frameOf(first, second)).(*parsedFrame)
	if len(both.msgs) == 0 {
		return // the first is bad
	}
	require.Equal(t, alone.err == nil, both.err == nil, "%q behind %q: %v %v", second, first, alone.err, both.err)
	if alone.err != nil {
		return
	}
	want, got := alone.msgs[0], both.msgs[1]
	want.another, want.at = !bytes.Equal(alone.topics[0], both.topics[0]), int32(len(both.msgs[0].record))
	require.Equal(t, want, got, "%q behind %q", second, first)
	require.Equal(t, alone.hashes, both.hashes[len(both.hashes)-int(got.keys):], "%q behind %q", second, first)
}

// BenchmarkSeen looks at a frame of 256 messages of one producer.
func BenchmarkSeen(b *testing.B) {
	var records [][]byte
	for i := range 256 {
		props := fmt.Sprintf("CLUSTER\x01DefaultCluster\x02MSG_REGION\x01DefaultRegion\x02TRACE_ON\x01true\x02UNIQ_KEY\x017F0000011523C892000300000001%04X\x02WAIT\x01true\x02TAGS\x01a", i)
		records = append(records, record("T", props, strings.Repeat("x", 100), netip.MustParseAddrPort("10.0.0.1:1")))
	}
	f, s := frameOf(records...), &Shard{}
	b.ReportAllocs()
	for b.Loop() {
		s.looks.Put(s.look(f))
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(records)), "ns/message")
}
