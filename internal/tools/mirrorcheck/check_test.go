package mirrorcheck

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCheckSaysWhatWouldNotFit(t *testing.T) {
	source := startSide(t, "source", map[string]string{"retention-time": "168h"})
	target := startSide(t, "target", map[string]string{"max-message-bytes": "64KiB", "cluster": "reserved"})
	const week, small = "retention.ms=604800000", "max.message.bytes=60000"
	source.create("shop.orders", 3, week, small)
	source.create("stock", 1, "cleanup.policy=compact", small)
	source.create("inherits", 1, small)
	source.create("reserved", 1)
	source.create("raised", 1, week, "max.message.bytes=1000000")
	source.create("large", 1, week)
	source.write("large", append([]string{strings.Repeat("x", 70_000)}, numbered("%d", 0, Sample)...)...)
	source.create("device-heartbeats", 1)
	source.create("old.replica", 1)
	for _, s := range []side{source, target} {
		s.create("mm2-offsets.kafka.internal", 1)
		s.create("used", 1, week, small)
		s.write("used", "a")
		s.commit("early", "used", 1)
	}
	source.commit("billing", "used", 1)
	source.commit("connect-sink", "used", 1)
	source.create("narrow", 4, week, small)
	target.create("narrow", 2, week, small)

	before := [2][2]int{source.contents(), target.contents()}
	for _, full := range []bool{false, true} {
		report, err := comparing(t, source, target, Everything, full).Check(t.Context())
		require.NoError(t, err)
		large := "note: max.message.bytes is 4194304 on the source and 65536 on the target"
		if full {
			large = "problem: partition 0: the record at offset 0 has 70006 bytes.*\n" + large
		}
		for name, pattern := range map[string]string{
			"shop.orders": "", "stock": "", "billing": "", "large": large,
			"inherits":          "problem: retention.ms is 604800000 on the source and 259200000 on the target",
			"reserved":          "problem: the target refuses it: reserved is a topic of the server",
			"raised":            ".*max.message.bytes is 1000000.* 65536 ",
			"device-heartbeats": "problem: MirrorMaker renames",
			"used":              "problem: it has records on the target already",
			"early":             "problem: it has offsets on the target already",
			"narrow":            "problem: it has 4 partitions on the source and 2 on the target",
		} {
			requireFindings(t, report, name, pattern)
		}
		require.Regexp(t, "groups are left out: connect-sink\n.*topics are left out: old.replica$", about(report, ""))
		require.Contains(t, about(report, ""), "note: the target has mm2-offsets.kafka.internal")
		require.Equal(t, []any{false, 9, 14, 2}, []any{report.OK, report.Topics, report.Partitions, report.Groups})
	}
	after := [2][2]int{source.contents(), target.contents()}
	require.Equal(t, before, after, "nothing is created")

	report, err := comparing(t, source, target, "shop.*, stock", false).Check(t.Context())
	require.NoError(t, err)
	require.Equal(t, []any{true, 2}, []any{report.OK, report.Topics})

	report, err = comparing(t, source, target, "shop", false).Check(t.Context())
	require.NoError(t, err)
	require.Contains(t, about(report, ""), "problem: the source shows no topic")

	_, err = comparing(t, source, source, Everything, false).Verify(t.Context())
	require.ErrorContains(t, err, "the same cluster")
}

func TestBadOptionsAreRefused(t *testing.T) {
	_, err := NewFilter("a, (b", "")
	require.ErrorContains(t, err, `"(b"`)
	_, err = Open(t.Context(), Options{Role: "source", User: "shop", Mechanism: "GSSAPI", Timeout: time.Second})
	require.ErrorContains(t, err, "SCRAM-SHA-512")
}
