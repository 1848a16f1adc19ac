package wire

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func capturedHeaders() Table { return must(ParseProperties(unhex(capturedProperties))).Headers() }

// rebuild encodes v again from its decoded fields.
func rebuild(v Value) Value {
	if t, ok := v.Table(); ok {
		var fields []Field
		for name, field := range t.All() {
			fields = append(fields, Field{string(name), rebuild(field)})
		}
		return table(fields...)
	}
	if a, ok := v.Array(); ok {
		var values []Value
		for value := range a.All() {
			values = append(values, rebuild(value))
		}
		return array(values...)
	}
	return v
}

func TestEveryTypeHasTheEncodingOfRabbitMQ(t *testing.T) {
	require.Equal(t, TableValue(capturedHeaders()), table(
		Field{"A", array(Int8Value(1), StringValue("a"))}, Field{"B", Uint8Value(254)}, Field{"D", DecimalValue(2, -314)},
		Field{"F", table(Field{"k", VoidValue()})}, Field{"I", Int32Value(-4)}, Field{"S", StringValue("\xff")},
		Field{"T", TimestampValue(1700000000)}, Field{"V", VoidValue()}, Field{"b", Int8Value(-2)}, Field{"d", Float64Value(-2.25)},
		Field{"f", Float32Value(1.5)}, Field{"i", Uint32Value(4294967292)}, Field{"l", Int64Value(-5)}, Field{"s", Int16Value(-3)},
		Field{"t", BoolValue(true)}, Field{"u", Uint16Value(65533)}, Field{"x", BytesValue([]byte{0, 1})}, Field{"\xfe", StringValue("")},
	))
	require.Equal(t, "{A: [1, a], B: 254, D: -314e-2, F: {k: void}, I: -4, S: \xff, T: 1700000000, V: void, b: -2, d: -2.25, f: 1.5, "+
		"i: 4294967292, l: -5, s: -3, t: true, u: 65533, x: \x00\x01, \xfe: }", capturedHeaders().String())
}

func TestAccessorsAcceptOnlyTheirKinds(t *testing.T) {
	headers, got := capturedHeaders(), map[string]any{}
	for name := range strings.SplitSeq("ABDFISTVbdfilstux?", "") {
		v := headers.Get(name)
		record := func(value any, ok bool) {
			if ok {
				require.NotContains(t, got, name)
				got[name] = value
			}
		}
		record(v.Bool())
		record(v.Int64())
		record(v.Float64())
		record(v.Timestamp())
		record(v.Text())
		record(v.Table())
		record(v.Array())
		scale, unscaled, ok := v.Decimal()
		record([]int32{int32(scale), unscaled}, ok)
	}
	require.Equal(t, map[string]any{
		"A": must(NewArray(Int8Value(1), StringValue("a"))), "B": int64(254), "D": []int32{2, -314}, "F": args, "I": int64(-4), "S": "\xff",
		"T": uint64(1700000000), "b": int64(-2), "d": -2.25, "f": 1.5, "i": int64(4294967292), "l": int64(-5), "s": int64(-3), "t": true,
		"u": int64(65533), "x": "\x00\x01",
	}, got)
	require.Equal(t, KindVoid, headers.Get("V").Kind())
	require.Zero(t, headers.Get("?"))
}

func TestUnusualValuesComeBackExactly(t *testing.T) {
	// An unsorted and repeated name, true as 2, the letter L, a signalling NaN, an infinity and an empty name.
	raw := unhex("017a 74 02  0161 4c ffffffffffffffff  017a 66 7f800001  00 64 fff0000000000000")
	parsed := must(ParseTable(raw))
	require.Equal(t, raw, present(rebuild(TableValue(parsed)).Table()).Bytes())
	require.True(t, present(parsed.Get("z").Bool()))
	require.Equal(t, int64(-1), present(parsed.Get("a").Int64()))
}

func TestWithAndWithoutKeepOtherFields(t *testing.T) {
	original := must(NewTable(Field{"b", Int8Value(1)}, Field{"a", Int8Value(2)}, Field{"b", Int8Value(3)}, Field{"a", Int8Value(4)}))
	require.Equal(t, "{b: new, a: 2, a: 4}", must(original.With("b", StringValue("new"))).String())
	require.Equal(t, "{b: 1, a: 2, b: 3, a: 4, c: void}", must(original.With("c", VoidValue())).String())
	require.Equal(t, "{b: 1, b: 3}", original.Without("a").String())
	require.Equal(t, original, original.Without("c"))
	require.True(t, original.Without("a").Without("b").IsEmpty())
	require.Equal(t, "{b: 1, a: 2, b: 3, a: 4}", original.String())
}

func TestInvalidFieldsAreNotEncoded(t *testing.T) {
	_, err := NewTable(Field{strings.Repeat("n", 256), VoidValue()})
	require.EqualError(t, err, "INTERNAL_ERROR - the name of a field has 256 bytes, the limit is 255")
	_, err = Table{}.With("n", Value{})
	requireCode(t, InternalError, err)
	_, err = NewArray(Value{})
	requireCode(t, InternalError, err)
}

// nested returns a table with arrays inside each other, of the given depth in total.
func nested(depth int) []byte {
	b := []byte{0}
	for inner := depth - 2; inner >= 0; inner-- {
		b = binary.BigEndian.AppendUint32(append(b, byte(KindArray)), uint32(5*inner))
	}
	return b
}

func TestNestingIsLimited(t *testing.T) {
	deepest := TableValue(must(ParseTable(nested(MaxDepth))))
	require.Equal(t, deepest, rebuild(deepest))
	for _, depth := range []int{MaxDepth + 1, 100_000} {
		_, err := ParseTable(nested(depth))
		require.EqualError(t, err, "SYNTAX_ERROR - tables and arrays are nested too deeply, the limit is 64 levels")
	}
	_, err := NewTable(Field{"n", deepest})
	requireCode(t, SyntaxError, err)
	_, err = NewArray(deepest)
	requireCode(t, SyntaxError, err)
}

// The groups are those of RabbitMQ 4.2.5, apart from NaN, which it refuses.
func TestEquivalence(t *testing.T) {
	five := Int64Value(5)
	specFive, two := must(ParseTable(unhex("00 4c 0000000000000005"))).Get(""), must(ParseTable(unhex("00 74 02"))).Get("")
	groups := [][]Value{
		{{}}, {VoidValue()}, {BoolValue(true), two}, {BoolValue(false)},
		{Int8Value(5), Uint32Value(5), specFive, TimestampValue(5)},
		{Int64Value(-1), Int8Value(-1)}, {Uint8Value(255)}, {TimestampValue(math.MaxUint64)},
		{DecimalValue(0, 5)}, {DecimalValue(1, 50)},
		{Float32Value(5), Float64Value(5)}, {Float64Value(0), Float64Value(math.Copysign(0, -1))}, {Float64Value(math.NaN())},
		{StringValue("5"), BytesValue([]byte("5"))}, {StringValue("")},
		{array(), table()}, {array(five), array(specFive)}, {array(Int8Value(5))},
		{array(StringValue("5"))}, {array(BytesValue([]byte("5")))},
		{table(Field{"a", five}, Field{"b", five})}, {table(Field{"b", five}, Field{"a", five})},
	}
	for i, group := range groups {
		others := slices.Concat(slices.Concat(groups[:i], groups[i+1:])...)
		for _, a := range group {
			for _, b := range group {
				require.True(t, Equivalent(a, b), "%v and %v", a, b)
			}
			for _, b := range others {
				require.False(t, Equivalent(a, b), "%v and %v", a, b)
			}
		}
	}
}
