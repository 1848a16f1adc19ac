package daemon

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type sampleRule struct {
	Hint string `json:"hint,omitempty"`
}

type sampleDocument struct {
	TermDays int          `json:"term_days"`
	Rules    []sampleRule `json:"rules"`
	Enabled  *bool        `json:"enabled"`
}

func readSample(content string) (d sampleDocument, err error) {
	err = ReadDocument(content, &d)
	return d, err
}

func TestDocumentsAsPeopleSaveThem(t *testing.T) {
	const plain = "term_days: 1000\nrules:\n  - hint: no\n"
	for _, content := range []string{
		plain, "\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"), inUTF16(binary.LittleEndian, plain), "```yaml\n" + plain + "```\n", "---\n" + plain + "---\n",
		strings.ReplaceAll(plain, " ", "\u00a0"), "termDays: 24000h\nrules: [{hint: no}]", "Term-Days: 1_000 # caf\xe9\nrules: [{hint: no}]", "{\n\t\"termDays\": \"1000\",\n\t\"rules\": [{\"hint\": \"no\"},]\n}",
	} {
		d, err := readSample(content)
		require.NoError(t, err, content)
		require.Equal(t, sampleDocument{1000, []sampleRule{{"no"}}, nil}, d, content)
	}
	d, err := readSample("// rules\n" + `{"rules": [{"hint": "\ud83d\ude00 \u00e4\/\\/"}]}`)
	require.NoError(t, err)
	require.Equal(t, `😀 ä/\/`, d.Rules[0].Hint)
	for value, want := range map[string]bool{"true": true, "Yes": true, `"on"`: true, "FALSE": false, "no": false} {
		d, err := readSample("enabled: " + value)
		require.NoError(t, err)
		require.Equal(t, &want, d.Enabled, value)
	}
	for content, want := range map[string]string{
		"enabled: 1": "write true or false", "enabled:": "has no value",
		"# nothing": "is empty", plain + "---\n" + plain: "line 4: a second document", plain + "term-days: 2": "line 4: term-days is set in line 1",
		"term_days: 1.000": "whole number", "term_days: 010": "whole number", "term_days: 36h": "whole number", "term_days:": "has no value", "rules:": "[] for none",
		"rules:\n- hnit: x": `line 2: "hnit" is not known here; possible are hint`, "rules:\n- hint: [a-z]": "in quotes", "rules:\n- hint: caf\xe9": "not UTF-8",
		"rules:\n\t- hint: x": "tab",
	} {
		_, err := readSample(content)
		require.ErrorContains(t, err, want, content)
	}
}

type sampleNumbers struct {
	sampleRule
	Shares map[string]int32 `json:"shares"`
	Limit  float64          `json:"limit"`
}

func TestDocumentsWithMapsAndNumbers(t *testing.T) {
	var d sampleNumbers
	require.NoError(t, ReadDocument("hint: x\nshares: {A-b: -1, 7: 2}\nlimit: 1_000.25", &d))
	require.Equal(t, sampleNumbers{sampleRule{"x"}, map[string]int32{"A-b": -1, "7": 2}, 1000.25}, d)
	for content, want := range map[string]string{
		"shares:\n  a: 1\n  a: 2": "line 3: a is set in line 2", "shares: [a]": `needs lines of "name: value"`, "shares: {a: 3000000000}": "too large",
		"shares: {~: 1}": "a name in shares has no value", "limit: 1,5": "without separators", "limit: 100.000": "without separators", "limit: .inf": "like 10000",
		"limit: 1e999": "like 10000", "hint: !urgent call": "the tag !urgent", "hint: ${X}": "placeholder",
	} {
		require.ErrorContains(t, ReadDocument(content, new(sampleNumbers)), want, content)
	}
}

func requireSurvivesWriting[T any](t *testing.T, value T) {
	t.Helper()
	var written, read struct {
		Value T `json:"value"`
	}
	written.Value = value
	text, err := WriteDocument(written)
	require.NoError(t, err)
	require.NoError(t, ReadDocument(text, &read), text)
	require.Equal(t, written, read, text)
	require.NotRegexp(t, `[^\n\PC]`, text, "a terminal shows every character")
}

func TestWrittenDocumentsAreReadBack(t *testing.T) {
	for _, text := range []string{
		"", "plain", "010", "null", "no", "*", "a: b # c", `{"a":[1]}`, " padded ", "two\nlines\n", "${kept}", "```", "订单 😀", "\x1b[2J\u009b\u202e\u00a0\ufffd\U000e0001", "<<",
	} {
		requireSurvivesWriting(t, map[string][]string{text: {text}})
		requireSurvivesWriting(t, sampleRule{text})
	}
	requireSurvivesWriting(t, []float64{0, 0.1, 1.234, -2.5, 100_000, 1e21, 1e-7})
	text, err := WriteDocument(map[string]any{"rules": []sampleRule{{"x"}}, "words": []string{"a", "b"}})
	require.NoError(t, err)
	require.Equal(t, "rules:\n  - hint: x\nwords: [a, b]\n", text)
}

func FuzzReadDocument(f *testing.F) {
	f.Add("term_days: 1\nrules: &a [{hint: x}, *a]")
	f.Fuzz(func(t *testing.T, content string) {
		if d, err := readSample(content); err == nil {
			requireSurvivesWriting(t, d.TermDays)
			for _, rule := range d.Rules {
				requireSurvivesWriting(t, rule)
			}
		}
	})
}
