package jms

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/filter/sql"
)

// clientTerms are terms in the form of rabbitmq-jms 3.7.0.
var clientTerms = []struct{ term, sql string }{
	{`'true'.`, `TRUE`},
	{`{'ident',<<"a">>}.`, `a`},
	{`{'not_null',{'ident',<<"a.b$">>}}.`, `a.b$ IS NOT NULL`},
	{`{'not',{'is_null',{'ident',<<"a">>}}}.`, `NOT (a IS NULL)`},
	{`{'=',{'ident',<<"a">>},1.0E10}.`, `a = 1E+10`},
	{`{'<>',1.5E-4,2.0}.`, `0.00015 <> 2.0`},
	{`{'<=',{'ident',<<"a">>},9223372036854775807}.`, `a <= 9223372036854775807`},
	{"{'=',{'ident',<<\"a\">>},<<\"é\\\"\\\\'\n😀\">>}.", "a = 'é\"\\''\n😀'"},
	{`{'not_in',{'ident',<<"a">>},[<<"x">>,<<"y">>]}.`, `a NOT IN ('x', 'y')`},
	{`{'not_like',{'ident',<<"a">>},<<"x">>,'no_escape'}.`, `a NOT LIKE 'x'`},
	{`{'like',{'ident',<<"a">>},<<"x!%">>,<<"!">>}.`, `a LIKE 'x!%' ESCAPE '!'`},
	{`{'not_between',{'ident',<<"a">>},{'-',1},{'+',2}}.`, `a NOT BETWEEN -1 AND +2`},
	{`{'or',{'ident',<<"a">>},{'or',{'ident',<<"b">>},{'ident',<<"c">>}}}.`, `a OR b OR c`},
	{`{'and',{'or','true','false'},{'=',{'is_null',{'ident',<<"a">>}},'true'}}.`, `(TRUE OR FALSE) AND (a IS NULL) = TRUE`},
	{`{'=',{'-',{'ident',<<"a">>},{'-',{'ident',<<"b">>},{'ident',<<"c">>}}},0}.`, `a - (b - c) = 0`},
	{`{'>',{'+',{'*',{'/',1,2},3},{'-',{'-',4}}},0}.`, `(1 / 2) * 3 + -(-4) > 0`},
}

func TestTermsAreShownAsSQL(t *testing.T) {
	for _, c := range clientTerms {
		s, err := Compile(c.term)
		require.NoError(t, err, c.term)
		require.Equal(t, c.sql, s.String())
	}
}

func TestTermWrittenByHand(t *testing.T) {
	s, err := Compile(" { 'and', true,\n {between, {ident, <<\"x-a\">>}, -1, 2.5e3} } . ")
	require.NoError(t, err)
	require.Equal(t, `TRUE AND "x-a" BETWEEN -1 AND 2500.0`, s.String())
}

func TestErrors(t *testing.T) {
	for _, c := range []struct{ term, want string }{
		{``, `character 1: expected an expression, found the end`},
		{`a = 1`, `character 1: expected an expression, found "a = 1"`},
		{`-true.`, `character 1: expected an expression, found "-true."`},
		{`'true'`, `character 7: expected ".", found the end`},
		{`'true'. 1`, `character 9: expected the end, found "1"`},
		{`{'xor',1,2}.`, `character 2: expected an operator, found "'xor',1,2}."`},
		{`{'',1}.`, `character 2: expected an operator, found "'',1}."`},
		{`{'not`, `character 2: the atom has no closing quote`},
		{`{'=',<<"é">>}.`, `character 13: expected ",", found "}."`},
		{`{'not',1,2}.`, `character 9: expected "}", found ",2}."`},
		{`{'ident',1}.`, `character 10: expected "<<", found "1}."`},
		{`{'in',1,[]}.`, `character 10: expected "<<", found "]}."`},
		{`<<"a`, `character 1: the text has no closing quote`},
		{`<<"\n">>.`, `character 4: a backslash must be followed by a quote or a backslash`},
		{`<<"\`, `character 4: a backslash must be followed by a quote or a backslash`},
		{"<<\"\xff\">>.", `character 4: the selector is not UTF-8`},
		{`9223372036854775808.`, `character 1: the number does not fit into 64 bits`},
		{`1.0E999.`, `character 1: the number does not fit into 64 bits`},
		{`{'=',1,Infinity}.`, `character 8: the number does not fit into 64 bits`},
		{`1.0E.`, `character 1: expected a number, found "1.0E."`},
		{`{'like',1,<<"x">>,<<"">>}.`, `character 19: ESCAPE needs exactly one character`},
		{`{'like',1,<<"x">>,<<"ab">>}.`, `character 19: ESCAPE needs exactly one character`},
		{`{'like',1,<<"x">>,none}.`, `character 19: expected an escape character or 'no_escape', found "none}."`},
	} {
		_, err := Compile(c.term)
		require.EqualError(t, err, c.want, c.term)
	}
}

func TestLimits(t *testing.T) {
	nested := func(start, inner string, n int) string {
		return strings.Repeat(start, n) + inner + strings.Repeat("}", n)
	}
	like := func(n int) string {
		return tuple("like", ident("a"), binary("%"+strings.Repeat("_", n)+"%"), "'no_escape'")
	}
	for _, c := range []struct{ largest, beyond, want string }{
		{binary(strings.Repeat("x", sql.MaxLength-7)), binary(strings.Repeat("x", sql.MaxLength-6)), "65537 bytes, 65536 are possible"},
		{nested("{'not',", ident("a"), sql.MaxDepth), nested("{'not',", ident("a"), sql.MaxDepth+1), "more than 100 levels"},
		{nested("{'or',1,", "{'not',1}", sql.MaxSteps/2-1), nested("{'or',1,", "1", sql.MaxSteps/2), "more than 1000 operators"},
		{like(maxWildcardPart), like(maxWildcardPart + 1), "257 characters between two %, 256 are possible"},
	} {
		compiled(t, c.largest)
		_, err := Compile(c.beyond + ".")
		require.ErrorContains(t, err, c.want)
	}
}

func FuzzCompile(f *testing.F) {
	for _, c := range clientTerms {
		f.Add(c.term, "x%", int64(-1), 0.0)
	}
	f.Fuzz(func(t *testing.T, term, text string, n int64, x float64) {
		s, err := Compile(term)
		if err != nil {
			var e *Error
			require.ErrorAs(t, err, &e)
			require.LessOrEqual(t, e.Position, len(term)+1)
			return
		}
		require.NotEmpty(t, s.String())
		for _, v := range []Value{{}, Bool(n > 0), Int(n), Float(x), Text(text)} {
			lookups := 0
			s.Match(func(string) Value { lookups++; return v })
			require.LessOrEqual(t, lookups, s.Weight())
		}
	})
}
