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

func FuzzReadDocument(f *testing.F) {
	f.Add("term_days: 1\nrules: &a [{hint: x}, *a]")
	f.Fuzz(func(t *testing.T, content string) {
		d, _ := readSample(content)
		require.GreaterOrEqual(t, d.TermDays, 0)
	})
}
