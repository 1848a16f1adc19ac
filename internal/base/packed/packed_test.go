package packed

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

const start = 5000

// pack stores records as an entry does, and returns their classic encodings too.
func pack(records []message.Record) (stored []byte, classic [][]byte) {
	var p Packer
	for _, r := range records {
		r.Position = start + message.Position(len(stored))
		record := message.AppendRecord(nil, &r)
		var ok bool
		if stored, ok = p.Pack(stored, record); !ok {
			stored = append(stored, record...)
		}
		classic = append(classic, record)
	}
	return stored, classic
}

// batch is what one producer sends together.
func batch(count, size int) (records []message.Record) {
	host := netip.MustParseAddrPort("10.0.0.1:5000")
	for i := range count {
		records = append(records, message.Record{
			Topic: []byte("orders"), QueueOffset: message.QueueOffset(1000 + i), BornTime: 17e11, StoreTime: 17e11, BornHost: host, StoreHost: host,
			Body:       bytes.Repeat([]byte{byte(i)}, size),
			Properties: fmt.Appendf(nil, "UNIQ_KEY\x017F0000011523C89200030000%08X\x02CLUSTER\x01DefaultCluster\x02MSG_REGION\x01DefaultRegion\x02TRACE_ON\x01true\x02", i),
		})
	}
	return records
}

// vary changes each field of some records.
func vary(records []message.Record, rng *rand.Rand, text []byte) {
	hosts := []netip.AddrPort{netip.MustParseAddrPort("10.0.0.2:7"), netip.MustParseAddrPort("[2001:db8::1]:7"), netip.MustParseAddrPort("[2001:db8::2]:8")}
	for i := range records {
		r := &records[i]
		changes := []func(){
			func() { r.Topic = []byte(strings.Repeat("t", 1+rng.IntN(12)*20)) },
			func() { r.QueueID = int32(rng.Uint32()) },
			func() { r.Flag = int32(rng.Uint32()) },
			func() { r.SysFlag = rng.Int32N(4) },
			func() { r.QueueOffset = message.QueueOffset(rng.Uint64()) },
			func() { r.BornTime = int64(rng.Uint64()) },
			func() { r.StoreTime++ },
			func() { r.BornHost = hosts[rng.IntN(3)] },
			func() { r.StoreHost = hosts[rng.IntN(3)] },
			func() { r.ReconsumeTimes++ },
			func() { r.PreparedOffset++ },
			func() { r.Body = make([]byte, rng.IntN(3)*maxBody/2+rng.IntN(2)) },
			func() { r.Body = text },
			func() { r.Properties = nil },
			func() { r.Properties = r.Properties[:rng.IntN(len(r.Properties)+1)] },
			func() {
				r.Properties = slices.Insert(r.Properties, rng.IntN(len(r.Properties)+1), text[:min(len(text), 2000)]...)
			},
		}
		if i > 0 && rng.IntN(2) == 0 {
			*r = records[i-1]
			r.Properties = bytes.Clone(r.Properties)
		}
		for range rng.IntN(3) {
			changes[rng.IntN(len(changes))]()
		}
		r.Properties = r.Properties[:min(len(r.Properties), message.MaxProperties)]
	}
}

func FuzzRoundTrip(f *testing.F) {
	for seed := range uint64(40) {
		f.Add(seed, bytes.Repeat([]byte("k\x01v\x02"), int(seed*seed)))
	}
	f.Fuzz(func(t *testing.T, seed uint64, text []byte) {
		records := batch(60, 20)
		vary(records, rand.New(rand.NewPCG(seed, 0)), text)
		stored, classic := pack(records)
		r := NewReader(stored)
		var starts, found []message.Position
		for _, want := range classic {
			from := r.Offset()
			got, err := r.Next()
			require.NoError(t, err)
			require.True(t, bytes.Equal(want, got), "%x became %x", want, got)
			require.True(t, !IsMember(stored[from:]) || r.Offset()-from < min(len(want), MaxBytes) && r.Offset()-from >= MinBytes)
			starts = append(starts, start+message.Position(from))
		}
		require.Empty(t, r.Rest())
		for remnant := range Remnants(stored, start, 0, len(stored)) {
			require.NoError(t, remnant.CheckBody())
			found = append(found, remnant.Position)
		}
		require.Equal(t, starts, found)
	})
}

func FuzzDamagedBytes(f *testing.F) {
	stored, _ := pack(batch(4, 10))
	f.Add(stored)
	f.Add(stored[:len(stored)-1])
	f.Fuzz(func(t *testing.T, stored []byte) {
		var record message.Record
		for r := NewReader(stored); r.Parse(&record) == nil; {
			require.Positive(t, r.Offset())
		}
		for r := range Remnants(stored, start, 0, len(stored)) {
			require.LessOrEqual(t, int(r.End()-start), len(stored))
		}
		var m Measurer
		for s := NewStream(stored, nil); ; {
			r, err := s.Next()
			if err != nil {
				break
			}
			require.Len(t, patched(s, r).Properties, len(r.Properties))
			require.True(t, m.Next(stored[m.Stored:]))
		}
	})
}

func TestASmallBatchedMessageTakesAThird(t *testing.T) {
	stored, classic := pack(batch(96, 100))
	require.Len(t, classic[0], 301)
	require.Equal(t, 116, len(stored)/96)
}

// patched completes the record that a stream has just returned.
func patched(s *Stream, r *message.Record) message.Record {
	whole := *r
	whole.Properties = s.Patch.Apply(nil, r.Properties)
	return whole
}

func FuzzStream(f *testing.F) {
	for seed := range uint64(40) {
		f.Add(seed, []byte("0\x01\x02A"))
	}
	f.Fuzz(func(t *testing.T, seed uint64, alphabet []byte) {
		records, rng := batch(60, 20), rand.New(rand.NewPCG(seed, 0))
		for i := range records {
			for n := rng.IntN(3); n > 0 && len(alphabet) > 0; n-- {
				records[i].Properties[rng.IntN(50)] = alphabet[rng.IntN(len(alphabet))]
			}
		}
		stored, _ := pack(records)
		s := NewStream(stored, nil)
		for _, want := range records {
			got, err := s.Next()
			require.NoError(t, err)
			require.Equal(t, want.Properties, patched(s, got).Properties)
			require.Equal(t, withoutKey(want.Properties), withoutKey(got.Properties), "only the unique key needs the patch")
		}
	})
}

func withoutKey(properties []byte) (list []string) {
	for name, value := range message.Properties(properties) {
		if string(name) != message.PropertyUniqueKey {
			list = append(list, string(name), string(value))
		}
	}
	return list
}

func TestAStreamHasTheFieldsOfItsRecords(t *testing.T) {
	records := batch(300, 100)
	for i := range records {
		records[i].QueueID, records[i].Flag, records[i].BornTime = int32(i%3), int32(-i), 17e11+int64(i%7)
		if i%10 == 5 {
			records[i].Properties = append(records[i].Properties, "TAGS\x01a\x02"...)
		}
	}
	stored, classic := pack(records)
	var m Measurer
	for m.Stored < len(stored) {
		require.True(t, m.Next(stored[m.Stored:]))
	}
	require.Equal(t, []int{300, len(slices.Concat(classic...)), 1299}, []int{m.Records, m.Classic, int(m.Offset)})
	s := NewStream(stored, nil)
	for _, record := range classic {
		var want message.Record
		_, err := want.Parse(record)
		require.NoError(t, err)
		got, err := s.Next()
		require.NoError(t, err)
		want.BodyCRC = got.BodyCRC
		require.Equal(t, want, patched(s, got))
	}
	require.False(t, s.More())
	require.Len(t, s.properties, m.Properties)
	require.Equal(t, 30*(len(records[0].Properties)+7), m.Properties, "only the members with a further property are copied")
	_, err := NewStream(stored[len(classic[0]):], nil).Next()
	require.ErrorIs(t, err, ErrMalformed, "a member comes first")
}

func TestNoDamagedByteGivesAnotherMember(t *testing.T) {
	stored, classic := pack(batch(5, 10))
	for at := range stored {
		for _, change := range []byte{1, 0x80, 0xff} {
			damaged := bytes.Clone(stored)
			damaged[at] ^= change
			whole := 0
			for r := range Remnants(damaged, start, 0, len(damaged)) {
				if r.Member && r.CheckBody() == nil {
					require.Contains(t, classic, message.AppendRecord(nil, &r.Record), "byte %d", at)
					whole++
				}
			}
			if at >= len(classic[0]) {
				require.Equal(t, 3, whole, "byte %d costs only its member", at)
			} else {
				require.Zero(t, whole, "byte %d of the base", at)
			}
		}
	}
}

func BenchmarkBatchOf96(b *testing.B) {
	stored, classic := pack(batch(96, 100))
	var p Packer
	var r Reader
	dst := make([]byte, 0, len(stored))
	for name, f := range map[string]func(){
		"pack": func() {
			p.Reset()
			for _, record := range classic {
				p.Pack(dst, record)
			}
		},
		"expand": func() {
			r.Reset(stored)
			for range classic {
				r.Next()
			}
		},
		"stream": func() {
			s := NewStream(stored, dst)
			for range classic {
				s.Next()
			}
		},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				f()
			}
		})
	}
}
