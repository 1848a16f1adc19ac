package daemon

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAliasesAreBounded(t *testing.T) {
	var file struct {
		Join []string `json:"join"`
	}
	require.NoError(t, ReadDocument("join: [&a one, *a]", &file))
	require.Equal(t, []string{"one", "one"}, file.Join)

	doubling := "a0: &a0 [x]\n"
	for i := range 70 {
		doubling += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for text, want := range map[string]string{
		"join: [&a " + strings.Repeat("x", 100_000) + strings.Repeat(", *a", 1000) + "]": "line 1: aliases like *a repeat more than 64 MiB",
		doubling:        "repeat more than 64 MiB",
		"join: &a [*a]": "line 1: the alias *a is nested in the value that it repeats",
	} {
		require.ErrorContains(t, ReadDocument(text, &file), want)
		_, err := parseYAML(text)
		require.ErrorContains(t, err, want)
	}
}
