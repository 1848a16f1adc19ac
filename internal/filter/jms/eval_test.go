package jms

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

var headers = map[string]Value{
	"ten": Int(10), "half": Float(0.5), "text": Text("10"), "bytes": TextBytes([]byte("10")), "empty": TextBytes(nil), "yes": Bool(true),
	"nan": Float(math.NaN()), "least": Int(math.MinInt64),
}

func lookup(name string) Value { return headers[name] }

var (
	ten, half, text, missing = ident("ten"), ident("half"), ident("text"), ident("missing")
	yes, no, null            = Bool(true), Bool(false), Value{}
)

type evaluation struct {
	term string
	want Value
}

func evaluate(t *testing.T, cases []evaluation) {
	t.Helper()
	for _, c := range cases {
		s := compiled(t, c.term)
		require.Equal(t, c.want, s.root.eval(lookup), s.String())
		require.Equal(t, c.want == yes, s.Match(lookup), s.String())
	}
}

func TestResultsAsInRabbitMQ(t *testing.T) {
	evaluate(t, []evaluation{
		{ident("yes"), yes},
		{ten, Int(10)},
		{tuple("=", ten, "10.0"), yes},
		{tuple("=", text, 10), no},
		{tuple("=", ident("yes"), 1), no},
		{tuple("=", ident("yes"), "'true'"), yes},
		{tuple("=", text, ident("bytes")), yes},
		{tuple("<>", text, binary("1")), yes},
		{tuple("=", missing, missing), null},
		{tuple("<>", ten, missing), null},
		{tuple("<", half, 1), yes},
		{tuple("<", ten, 10), no},
		{tuple("<=", ten, 10), yes},
		{tuple(">=", ten, 10), yes},
		{tuple(">", ten, 10), no},
		{tuple(">", math.MaxInt64, math.MaxInt64-1), yes},
		{tuple("between", ten, 10, 10), yes},
		{tuple("between", ten, 11, 9), no},
		{tuple("between", missing, 1, 2), null},
		{tuple("not_between", ten, 10, 10), no},
		{tuple("not_between", half, 1, 2), yes},
		{tuple("in", text, `[<<"z">>,<<"a">>,<<"10">>]`), yes},
		{tuple("in", ten, `[<<"10">>,<<"">>]`), no},
		{tuple("not_in", ten, `[<<"10">>]`), yes},
		{tuple("not_in", missing, `[<<"10">>]`), null},
		{tuple("not_like", text, binary("1_"), "'no_escape'"), no},
		{tuple("not_like", missing, binary("%"), "'no_escape'"), null},
		{tuple("is_null", missing), yes},
		{tuple("is_null", ident("empty")), no},
		{tuple("not_null", ten), yes},
		{tuple("+", ten, half), Float(10.5)},
		{tuple("-", ten, tuple("*", 2, 3)), Int(4)},
		{tuple("/", ten, "4.0"), Float(2.5)},
		{tuple("-", half), Float(-0.5)},
		{tuple("+", ten), Int(10)},
		{tuple("+", ten, missing), null},
	})
}

func TestResultsUnlikeRabbitMQ(t *testing.T) {
	evaluate(t, []evaluation{
		{tuple("<>", text, 10), no},
		{tuple(">", text, 1), no},
		{tuple(">=", text, text), no},
		{tuple("not_between", text, 1, 2), no},
		{tuple("between", ten, 11, missing), no},
		{tuple("not_between", ten, 11, missing), yes},
		{tuple("like", ten, binary("%"), "'no_escape'"), no},
		{tuple("not_like", ten, binary("%"), "'no_escape'"), yes},
		{tuple("+", text, 1), null},
		{tuple("-", text), null},
		{tuple("/", -7, 2), Int(-3)},
		{tuple("/", ten, 0), null},
		{tuple("/", half, 0), Float(math.Inf(1))},
		{tuple("*", "1.0E300", "-1.0E300"), Float(math.Inf(-1))},
		{tuple("+", math.MaxInt64, 1), Int(math.MinInt64)},
		{tuple("/", ident("least"), -1), Int(math.MinInt64)},
		{tuple("=", ident("nan"), ident("nan")), no},
		{tuple("<>", ident("nan"), 1), yes},
		{tuple("<", ident("nan"), 1), no},
	})
}

func TestThreeValuedLogic(t *testing.T) {
	// In this order, AND is the minimum and OR the maximum.
	results := []Value{no, null, yes}
	ranks := map[string]int{"'false'": 0, missing: 1, ten: 1, "'true'": 2}
	for a, i := range ranks {
		evaluate(t, []evaluation{{tuple("not", a), results[2-i]}})
		for b, j := range ranks {
			evaluate(t, []evaluation{{tuple("and", a, b), results[min(i, j)]}, {tuple("or", a, b), results[max(i, j)]}})
		}
	}
}

var mixedTerm = tuple("and", tuple("between", tuple("*", ten, half), 1, 9),
	tuple("and", tuple("in", text, `[<<"9">>,<<"10">>]`), tuple("like", text, binary("%1_%"), "'no_escape'")))

func TestMatchDoesNotAllocate(t *testing.T) {
	s, wire, matched := compiled(t, mixedTerm), []byte("10"), false
	require.Zero(t, testing.AllocsPerRun(10, func() {
		matched = s.Match(func(name string) Value {
			if name == "text" {
				return TextBytes(wire)
			}
			return headers[name]
		})
	}))
	require.True(t, matched)
}

func BenchmarkMatch(b *testing.B) {
	for name, term := range map[string]string{"equal": tuple("=", text, binary("10")), "mixed": mixedTerm} {
		b.Run(name, func(b *testing.B) {
			s := compiled(b, term)
			b.ReportAllocs()
			for b.Loop() {
				s.Match(lookup)
			}
		})
	}
}
