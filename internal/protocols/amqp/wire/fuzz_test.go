package wire

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzFrame(f *testing.F) {
	for _, c := range refused {
		f.Add(unhex(c.frames))
	}
	f.Add(AppendHeartbeat(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		frame, err := ParseFrame(b)
		if err != nil {
			requireReply(t, err)
			return
		}
		require.Len(t, b, must(MeasureFrame(b[:FrameHeadBytes], 0)))
		require.Equal(t, b, AppendFrame(nil, frame))
	})
}

func FuzzMethod(f *testing.F) {
	for _, s := range samples {
		f.Add(unhex(s.payload))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := ParseMethod(b)
		if err != nil {
			requireReply(t, err)
			return
		}
		// Reserved fields and unused flags are dropped, so the bytes may differ.
		payload := payloadOf(m)
		require.LessOrEqual(t, len(payload), len(b))
		require.Equal(t, m, must(ParseMethod(payload)))
	})
}

func FuzzTable(f *testing.F) {
	f.Add(capturedHeaders().Bytes(), "S")
	f.Add(nested(MaxDepth), "")
	f.Fuzz(func(t *testing.T, b []byte, name string) {
		parsed, err := ParseTable(b)
		if err != nil {
			requireReply(t, err)
			return
		}
		rebuilt := rebuild(TableValue(parsed))
		require.True(t, bytes.Equal(b, present(rebuilt.Table()).Bytes()))
		require.True(t, Equivalent(rebuilt, TableValue(parsed)))
		require.NotEmpty(t, parsed.String())

		name = name[:min(len(name), MaxShortString)]
		changed := must(ParseTable(must(parsed.With(name, Int8Value(1))).Bytes()))
		require.Equal(t, Int8Value(1), changed.Get(name))
		require.Equal(t, parsed.Without(name), changed.Without(name))
	})
}

// FuzzContentHeader also covers ParseProperties.
func FuzzContentHeader(f *testing.F) {
	for _, properties := range []string{"0000", "1003 02", capturedProperties} {
		f.Add(unhex("003c 0000 0000000000000005" + properties))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := ParseContentHeader(b)
		if err != nil {
			requireReply(t, err)
			return
		}
		require.Equal(t, b, must(ParseFrame(AppendContentHeader(nil, 1, h))).Payload)
		for which := range propertyCount {
			if p := h.Properties; p.Has(which) {
				without := must(ParseProperties(p.Without(which).Bytes()))
				require.Equal(t, p, must(without.With(which, p.Get(which))))
			}
		}
	})
}
