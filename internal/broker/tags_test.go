package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/testing/storetest"
	"github.com/metaqio/metaq/message"
)

func TestAmbiguousTagsAreCountedForTheirTopic(t *testing.T) {
	s := newSampled(t)
	require.NoError(t, s.store.Do(t.Context(), storetest.Topic("U")))
	batch := func(tags ...string) *sending.Request {
		r := batchOf()
		for _, tag := range tags {
			r.Body = message.AppendBatchMember(r.Body, 0, []byte("x"), []byte("TAGS\x01"+tag+"\x02"))
		}
		return r
	}
	one := func(tag string) *sending.Request {
		return &sending.Request{Topic: []byte("T"), Body: []byte("x"), Properties: []byte("TAGS\x01" + tag + "\x02"), MaxReconsume: -1}
	}
	retry := one("a b")
	retry.Reconsumed = 1
	for _, r := range []*sending.Request{one("paid"), one("caf\xe9 noir"), batch("a", "b"), batch("a||b", "c", "*"), retry, one("a b\x02DELAY\x013")} {
		s.mustSend(t, r)
	}
	_, err := s.Send(t.Context(), ServerCaller(), batch("a||b", "c\x02TRAN_MSG\x01true"))
	require.ErrorContains(t, err, "half message")

	want, reading := sample.SendWarnings{AmbiguousTags: 4, ExampleTag: "caf\ufffd noir"}, s.Sampler.Count(t.Context())
	require.Equal(t, want, reading.Topic("T").Warnings)
	require.Equal(t, want, s.Sampler.Usage("T")[0].Warnings)
	require.Zero(t, reading.Topic("U").Warnings)
	require.EqualValues(t, 2, s.Stats.UnnameableTags.Load(), "an expression can select a tag with a blank inside")
}
