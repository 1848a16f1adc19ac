package conformance

import (
	"bytes"
	"compress/zlib"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Members one by one, one after the other; the answer names them all.
func (s suite) TestC026C035ABatchIsStoredMemberByMember(t *testing.T) {
	_, c := s.start(t, options{queues: 2})
	c.mustSend("T", 1, "before", "")
	body := batch(
		batchMember{1, "a", props("UNIQ_KEY", "K1", "TAGS", "TagA")},
		batchMember{2, "", "KEYS\x01k\x02TAGS\x01TagB"}, // without the last separator (C035)
		batchMember{3, "c", ""},
	)
	a := c.stored("T", 1, body, props("UNIQ_KEY", "KB", "WAIT", "true"), asBatch)
	require.EqualValues(t, 1, a.Queue)
	require.EqualValues(t, 1, a.Offset, "of the first")
	require.Equal(t, "KB", string(a.Key))
	require.Len(t, a.Positions, 3)

	rs := c.read("T", 1, 1)
	require.Equal(t, []string{"a", "", "c"}, bodies(rs))
	for i, r := range rs {
		require.Equal(t, message.QueueOffset(i+1), r.QueueOffset)
		require.Equal(t, int32(i+1), r.Flag)
		require.Equal(t, a.Positions[i], r.Position)
		require.NotContains(t, properties(r), "CLUSTER", "neither this nor region and trace switch are for members")
		require.NotContains(t, properties(r), "MSG_REGION")
	}
	require.Equal(t, "K1", properties(rs[0])["UNIQ_KEY"], "each keeps its own (C026)")
	require.Len(t, properties(rs[1])["UNIQ_KEY"], 32, "or gets one")
	require.Equal(t, "TagB", properties(rs[1])["TAGS"])

	found := c.pull("G", "T", 1, 0, byTags("TagB")).records
	require.Len(t, found, 1)
	require.Equal(t, message.QueueOffset(2), found[0].QueueOffset)
}

// A batch makes its topic like any send.
func (s suite) TestABatchMakesItsTopic(t *testing.T) {
	_, c := s.start(t, options{})
	a := c.stored("New", 0, batch(batchMember{0, "a", ""}, batchMember{0, "b", ""}), props("UNIQ_KEY", "KB"), asBatch)
	require.Equal(t, "KB", string(a.Key))
	require.Len(t, a.Positions, 2)
	require.Equal(t, []string{"a", "b"}, bodies(c.read("New", 0, 0)))
}

// C022, C030, C302: all of a batch or nothing of it.
func (s suite) TestC022C030C302ABadBatchIsRefusedWhole(t *testing.T) {
	_, c := s.start(t, options{queues: 1, shard: func(o *shard.Options) { o.RingBytes, o.SegmentBytes = 64<<20, 64<<20 }})
	good := batch(batchMember{0, "good", ""})
	big := func(n int) string { return good + batch(batchMember{0, "x", props("a", strings.Repeat("v", n-3))}) }
	corrupt := func(at int, to string) string { return good[:at] + to + good[at+1:] }
	many := batch(make([]batchMember, message.MaxBatch+1)...)
	var zipped bytes.Buffer
	z := zlib.NewWriter(&zipped)
	_, err := io.WriteString(z, batch(batchMember{0, "a", ""}, batchMember{0, "b", ""}))
	require.NoError(t, err)
	require.NoError(t, z.Close())
	long := message.RetryTopic(strings.Repeat("g", 120)) // 127 bytes
	longer := message.DLQTopic(strings.Repeat("g", 123))
	for _, test := range []struct {
		name, topic string
		body        string
		remark      []string
	}{
		{"empty", "T", "", []string{"no message"}},
		{"cut in the size", "T", good + "\x00\x00", []string{"message 2"}},
		{"cut in the body", "T", good + good[:len(good)-4], []string{"message 2"}},
		{"size of zero", "T", good + strings.Repeat("\x00", 22), []string{"message 2", "size"}},
		{"negative size", "T", good + strings.Repeat("\xff", 22), []string{"message 2", "size"}},
		{"body longer than the member", "T", corrupt(16, "\x7f"), []string{"message 1", "body length"}},
		{"properties longer than the member", "T", corrupt(len(good)-1, "\x09"), []string{"message 1", "properties length"}},
		{"properties of 32768 bytes", "T", big(32768), []string{"message 2", "32768", "32767"}},
		{"properties of 40000 bytes", "T", big(40000), []string{"message 2", "40000", "32767"}},
		{"properties of 65546 bytes", "T", big(65546), []string{"message 2", "65546", "32767"}},
		{"too many members", "T", many, []string{"32767"}},
		{"whole body compressed", "T", zipped.String(), []string{"message 1"}},
		{"retry topic", long, good, []string{"retry"}},
		{"name that is too long for batches", longer, good, []string{"127"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			for range 2 { // also when the topic is there already
				requireRefused(t, c.send(test.topic, 0, test.body, "", asBatch).err, refusal.MessageIllegal, test.remark...)
			}
		})
	}
	require.Empty(t, c.read("T", 0, 0), "nothing of them is stored")
	c.mustSend("T", 0, "next", "")
}

// C302: the largest number of members is stored, and the queue goes on from there.
func (s suite) TestC302ABatchOfTheLargestNumberOfMembersIsStored(t *testing.T) {
	_, c := s.start(t, options{queues: 1, shard: func(o *shard.Options) { o.RingBytes, o.SegmentBytes = 128<<20, 128<<20 }})
	many := strings.Repeat(batch(batchMember{0, "", props("UNIQ_KEY", "K")}), message.MaxBatch)
	a := c.stored("T", 0, many, "", asBatch)
	require.Zero(t, a.Offset)
	require.Len(t, a.Positions, message.MaxBatch)
	require.Equal(t, int64(message.MaxBatch), c.mustSend("T", 0, "next", ""))
	require.Len(t, c.read("T", 0, message.MaxBatch-1), 2)
}

// The whole of a batch is limited like a body.
func (s suite) TestABatchIsLimitedAsABodyIs(t *testing.T) {
	_, c := s.start(t, options{queues: 1, config: func(c *broker.Config) { c.MaxMessageBytes = 1000 }})
	member := batchMember{0, strings.Repeat("x", 478), ""} // 500 bytes
	c.mustSend("T", 0, batch(member, member), "", asBatch)
	requireRefused(t, c.send("T", 0, batch(member, member, batchMember{}), "", asBatch).err, refusal.MessageIllegal, "1000")
}
