package sql

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// refused stands for an expression that does not compile.
const refused = "refused"

// known is what we give for expressions of testdata/apache.txt where RocketMQ gives something else (docs/reference/compat.md).
var known = map[string]string{
	// C106: a truth value on the left of a property is what it is on its right.
	"TRUE = a":  "FFFFFTFFFFFFFFFFFFFFFFFFFFFTFFFFFFTFF",
	"FALSE = a": "FTTTTFTTTTTTTTTTTTTTFFFFFTTFFTTTTTFTT",
	"TRUE <> a": "TTTTTFTTTTTTTTTTTTTTTTTTTTTFTTTTTTFTT",
	// Names of all kinds in double quotes.
	`a = "abc"`: "TFFFFFFFFFFFFFFFFFFFTTTTTFFFTFFFFFFFF",
	// Text behind the expression is not passed over, so that nobody waits for messages by half of what they wrote (C108).
	"a b": refused, "a = 1 b": refused, "a LIKE 'x'": refused, "a LIKE 'abc%'": refused, "a + 1 = 2": refused, "a = 1)": refused,
	"a = 1.5.5": refused, "a = 01": refused, "a = 1LL": refused, "a = 5d": refused, "a = 5x": refused, "a = 1e": refused,
	// A comment may end with the text, and begins here.
	"a > --5 ": refused,
}

type recording struct {
	messages [][]byte // properties
	results  []recorded
}

type recorded struct{ expression, result string }

func readRecording(t *testing.T) (r recording) {
	t.Helper()
	data, err := os.ReadFile("testdata/apache.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(data)) {
		first, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		switch {
		case strings.HasPrefix(first, "#"):
		case first == "message":
			var props []byte
			for p := range strings.SplitSeq(rest, "\t") {
				name, v, _ := strings.Cut(p, "=")
				props = message.AppendProperty(props, name, v)
			}
			r.messages = append(r.messages, props)
		default:
			rest = strings.NewReplacer(`\n`, "\n", `\t`, "\t").Replace(rest)
			r.results = append(r.results, recorded{rest, first})
		}
	}
	return r
}

// outcome is the result in the letters of the recording.
func outcome(v value) byte {
	switch v.kind {
	case boolean:
		return "FT"[v.bits]
	case null:
		return 'N'
	case conversionFailed:
		return 'X'
	}
	return '?'
}

func evaluated(expression string, messages [][]byte) string {
	e, err := Compile(expression)
	if err != nil {
		return refused
	}
	var got strings.Builder
	for _, m := range messages {
		got.WriteByte(outcome(e.root.eval(m)))
	}
	return got.String()
}

// Every expression gives what RocketMQ's own evaluator gives, but for what is known to differ.
func TestExpressionsGiveWhatTheyGiveInRocketMQ(t *testing.T) {
	r := readRecording(t)
	require.Len(t, r.messages, 37)
	require.Greater(t, len(r.results), 250)
	differ := 0
	for _, x := range r.results {
		want := x.result
		if ours, ok := known[x.expression]; ok {
			require.NotEqual(t, want, ours, "%s does not differ any more", x.expression)
			want = ours
			differ++
		}
		require.Equal(t, want, evaluated(x.expression, r.messages), x.expression)
	}
	require.Len(t, known, differ)
}
