package wire

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPropertiesOfRabbitMQ(t *testing.T) {
	raw := unhex(capturedProperties)
	p := must(ParseProperties(raw))
	require.Same(t, &raw[0], &p.Bytes()[0])
	p, headers := p.Clone(), p.Headers().Clone()
	clear(raw)
	for _, which := range []Property{ContentType, ContentEncoding, CorrelationID, ReplyTo, MessageID, Type, AppID, ClusterID} {
		require.Equal(t, which.String(), p.Text(which))
	}
	require.Equal(t, "60000", p.Text(Expiration))
	require.Equal(t, "guest", p.Text(UserID))
	require.Equal(t, uint8(2), p.DeliveryMode())
	require.Equal(t, uint8(7), p.Priority())
	require.Equal(t, TimestampValue(1700000001), p.Get(Timestamp))
	require.Equal(t, capturedHeaders(), headers)
}

func TestDeadLetterOfRabbitMQ(t *testing.T) {
	dead := must(ParseProperties(unhex(capturedDeadLetter)))
	deaths := slices.Collect(present(dead.Headers().Get("x-death").Array()).All())
	require.Len(t, deaths, 1)
	require.Equal(t, Int64Value(1), present(deaths[0].Table()).Get("count"))
	original := must(ParseProperties(unhex(capturedProperties)))
	require.Equal(t, dead, must(original.Without(Expiration).With(Headers, TableValue(dead.Headers()))))
}

func TestEachPropertyCanBeRemovedAndSet(t *testing.T) {
	full := must(ParseProperties(unhex(capturedProperties)))
	for which := range propertyCount {
		without := must(ParseProperties(full.Without(which).Bytes()))
		require.False(t, without.Has(which))
		require.Zero(t, without.Get(which))
		require.Equal(t, full, must(without.With(which, full.Get(which))))
		require.Equal(t, full, must(full.With(which, full.Get(which))))
	}
	require.Equal(t, unhex(capturedProperties), full.Bytes())
}

func TestZeroPropertiesAreEmpty(t *testing.T) {
	var p Properties
	require.Equal(t, unhex("0000"), p.Bytes())
	require.True(t, p.Headers().IsEmpty())
	require.Empty(t, p.Text(ReplyTo))
	require.Equal(t, unhex("2000 00000004 016e 6203"), must(p.WithHeader("n", Int8Value(3))).Bytes())
	require.True(t, must(p.With(ReplyTo, StringValue(""))).Has(ReplyTo))
}

func TestInvalidPropertiesAreNotEncoded(t *testing.T) {
	for which, v := range map[Property]Value{
		ReplyTo: StringValue(strings.Repeat("r", 256)), Priority: Int32Value(1), Headers: {}, propertyCount: StringValue(""),
	} {
		_, err := Properties{}.With(which, v)
		requireCode(t, InternalError, err)
	}
	_, err := Properties{}.WithHeader("n", Value{})
	requireCode(t, InternalError, err)
}

func TestTruncatedPropertiesAreRefused(t *testing.T) {
	raw := unhex(capturedProperties)
	for n := range raw {
		_, err := ParseProperties(raw[:n])
		requireCode(t, InternalError, err)
	}
}
