package mirrorcheck

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// sameAsFull marks a case in which the newest records tell as much as all.
const sameAsFull = "="

func TestVerifyComparesRecords(t *testing.T) {
	source, target := startSide(t, "source", nil), startSide(t, "target", nil)
	words, many, keys := strings.Fields, numbered("%d", 0, 1000), numbered("k%d=1", 0, 1000)
	const missing, compact = "problem: partition 0: the record at offset ", "compact-"
	cases := map[string]struct {
		source, target []string
		full, newest   string
	}{
		"equal":     {many, many, "", ""},
		"empty":     {nil, nil, "", ""},
		"older":     {many[500:], many, "", ""},
		"repeated":  {many, slices.Concat(many[:990], many[980:]), "note: partition 0: the target has 10 records more", sameAsFull},
		"behind":    {many, many[:990], "behind: partition 0: the target lacks the records from offset 990 on", sameAsFull},
		"far":       {many, many[:10], "behind: .* from offset 10 on", "behind: .* offset 900 is not among"},
		"unstarted": {many, nil, "behind: .* from offset 0 on", "behind: .* from offset 900 on"},
		"new-hole":  {many, slices.Concat(many[:950], many[951:]), missing + "950 ", sameAsFull},
		"old-hole":  {many, slices.Concat(many[:5], many[6:]), missing + "5 ", ""},
		"order":     {words("a b c"), words("a c b"), "behind: .* from offset 2 on", sameAsFull},
		"twins":     {words("a a b"), words("a b"), missing + "1 ", sameAsFull},
		"key":       {words("a k=b"), words("a j=b"), missing + "1 ", sameAsFull},
		"timestamp": {words("a b"), words("a b+"), missing + "1 ", sameAsFull},
		"header":    {words("a b"), words("a b!"), missing + "1 ", sameAsFull},

		compact + "target":    {words("a=1 b=1 a=2 c=1 c="), words("b=1 a=2"), "", ""},
		compact + "source":    {words("b=1 a=2"), words("a=1 b=1 c=1 c= a=2"), "", ""},
		compact + "sparse":    {words("a=1 b=999"), append(words("a=1"), numbered("b=%d", 0, 1000)...), "", ""},
		compact + "behind":    {words("a=1 b=1 a=2"), words("a=1 b=1"), "behind: .* from offset 2 on", sameAsFull},
		compact + "far":       {keys, keys[:500], "behind: .* from offset 500 on", "behind: "},
		compact + "stale":     {words("a=1 a=2 b=1"), words("a=1 b=1"), "problem: .* for 1 key; the first is at offset 1", sameAsFull},
		compact + "undeleted": {words("a=1 a= b=1"), words("a=1 b=1"), "problem: .* for 1 key", sameAsFull},
		compact + "surplus":   {words("b=1"), words("a=1 b=1"), "problem: .* 1 key that the source does not have", sameAsFull},
		compact + "old-hole":  {keys, keys[1:], "problem: .* for 1 key; the first is at offset 0", ""},
	}
	for name, c := range cases {
		policy := "cleanup.policy=delete"
		if strings.HasPrefix(name, compact) {
			policy = "cleanup.policy=compact"
		}
		source.create(name, 2, policy)
		target.create(name, 2, policy)
		source.write(name, c.source...)
		target.write(name, c.target...)
	}
	source.create("absent", 1)
	source.create("policy", 1, "cleanup.policy=compact")
	target.create("policy", 1)

	defer func(was int) { maxKeys = was }(maxKeys)
	maxKeys = 400 // so that some partitions take several passes
	for _, full := range []bool{false, true} {
		report, err := comparing(t, source, target, Everything, full).Verify(t.Context())
		require.NoError(t, err)
		require.False(t, report.OK)
		for name, c := range cases {
			if full || c.newest == sameAsFull {
				requireFindings(t, report, name, c.full)
			} else {
				requireFindings(t, report, name, c.newest)
			}
		}
		requireFindings(t, report, "absent", "behind: the target does not have it")
		requireFindings(t, report, "policy", "problem: cleanup.policy is compact on the source and delete on the target")

		report, err = comparing(t, source, target, "equal, repeated", full).Verify(t.Context())
		require.NoError(t, err)
		require.True(t, report.OK)
		require.Equal(t, map[bool]int64{false: 2 * Sample, true: 2000}[full], report.Records)
	}
}

func TestVerifyComparesPositions(t *testing.T) {
	source, target := startSide(t, "source", nil), startSide(t, "target", nil)
	const far, none = searchSpan + 500, -1
	const shift = 7 // the target's offsets are higher
	for topic, records := range map[string][]string{"orders": numbered("%d", 0, far), "twins": strings.Fields("a a a a b"), "empty": nil} {
		source.create(topic, 1)
		target.create(topic, 1)
		source.write(topic, records...)
		if records != nil {
			target.write(topic, append(numbered("old-%d", 0, shift), records...)...)
		}
	}
	source.create("stock", 1, "cleanup.policy=compact")
	target.create("stock", 1, "cleanup.policy=compact")
	source.write("stock", "a=1", "b=1", "c=1", "a=2")
	target.write("stock", "b=1", "c=1", "a=2")

	const skips = "problem: partition 0 of \\w+: it would skip records: it has not read offset "
	cases := map[string]struct {
		topic          string
		source, target int64
		full, newest   string
	}{
		"exact":        {"", 50, 50 + shift, "", ""},
		"at the end":   {"", far, far + shift, "", ""},
		"repeats":      {"", 50, 47 + shift, "note: partition 0 of orders: it would read 3 records again", sameAsFull},
		"end repeats":  {"", far, far, "note: .* up to 7 records again", sameAsFull},
		"far repeats":  {"", far - 1, shift, "note: .* 10499 records again", "behind: .* not within"},
		"skips one":    {"", 50, 51 + shift, skips + "50 ", sameAsFull},
		"skips many":   {"", 50, 5000, skips + "50 ", sameAsFull},
		"skips far":    {"", 0, far + shift, skips + "0 ", "behind: .* not within"},
		"skips a twin": {"twins", 1, 2 + shift, skips + "1 ", sameAsFull},
		"exact twin":   {"twins", 2, 2 + shift, "", ""},
		"not copied":   {"", 50, none, "behind: .* no offset on the target", sameAsFull},
		"no records":   {"empty", 0, none, "", ""},
		"compacted":    {"stock", 0, 0, "", ""},
		"skips a key":  {"stock", 0, 1, skips + "1 ", sameAsFull},
	}
	for group, c := range cases {
		source.commit(group, cmp.Or(c.topic, "orders"), c.source)
		if c.target != none {
			target.commit(group, cmp.Or(c.topic, "orders"), c.target)
		}
	}
	for _, full := range []bool{false, true} {
		report, err := comparing(t, source, target, Everything, full).Verify(t.Context())
		require.NoError(t, err)
		require.Equal(t, len(cases), report.Groups)
		for group, c := range cases {
			if full || c.newest == sameAsFull {
				requireFindings(t, report, group, c.full)
			} else {
				requireFindings(t, report, group, c.newest)
			}
		}
	}
}

func TestACursorOutlastsRetentionAndALostLeader(t *testing.T) {
	s := startSide(t, "source", nil)
	s.create("orders", 1)
	s.write("orders", numbered("%d", 0, 10)...)
	topics, err := s.topics(t.Context())
	require.NoError(t, err)
	require.NoError(t, s.readOffsets(t.Context(), []*topic{topics["orders"]}))
	s.deleteBefore("orders", 6)
	s.write("orders", "later")
	c := reader{partition: topics["orders"].partition(0), read: new(atomic.Int64)}.all()
	c.broker ^= 1 // there is no such broker
	require.EqualValues(t, 4, c.count(t.Context()))
	require.NoError(t, c.err)
}
