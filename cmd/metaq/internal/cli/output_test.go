package cli

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

const hostile, escaped = "a\x1b[2J\n\r\t\x7f\u009b\u202e\u2028订单", `a\x1b[2J\n\r\t\x7f\u009b\u202e\u2028订单`

func TestEscape(t *testing.T) {
	require.Equal(t, escaped, Escape(hostile))
	require.Equal(t, `\x9b\xffé`+"\ufffd", Escape("\x9b\xffé\ufffd"))
	require.Equal(t, `C:\data "x" 👩‍💻`, Escape(`C:\data "x" 👩‍💻`))
	require.Equal(t, "a\n\tb\\r\\x1b", EscapeLines("a\n\tb\r\x1b"))
}

func TestAllOutputIsEscaped(t *testing.T) {
	type named string
	var out strings.Builder
	cmd := &cobra.Command{}
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	Done(cmd, "%v", errors.New(hostile))
	require.NoError(t, Print(cmd, FormatTable, nil, Grid{Rows: [][]any{{hostile}, {named(hostile)}, {[]string{hostile}}, {Colour(&out, 0, hostile)}}}))
	require.Equal(t, 5, strings.Count(out.String(), escaped), out.String())

	out.Reset()
	require.NoError(t, WriteJSONLine(&out, map[string]any{"list": []int(nil), "text": hostile}))
	line := strings.TrimSuffix(out.String(), "\n")
	require.Equal(t, line, Escape(line))
	var decoded map[string]any
	require.NoError(t, json.Unmarshal([]byte(line), &decoded))
	require.Equal(t, map[string]any{"list": []any{}, "text": hostile}, decoded)
}

func TestStandardInputIsReadOnce(t *testing.T) {
	cmd := &cobra.Command{}
	cmd.SetIn(strings.NewReader("content"))
	content, err := ReadFile(cmd, Stdin, 100)
	require.NoError(t, err)
	require.Equal(t, "content", string(content))
	_, err = ReadFile(cmd, Stdin, 100)
	require.ErrorContains(t, err, "needed twice")
}
