package inventory

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	command = regexp.MustCompile(`(?m)^\s*(?:const )?(Kind\w+) +Kind = `)
	table   = regexp.MustCompile(`(?m)^\s*(?:const |var )?(\w+) +(?:= )?records\.(?:Disk)?Table\[`)
	file    = regexp.MustCompile(`"(node\+[a-z]+)`)
)

// declaredParts reads the product's source.
func declaredParts(t *testing.T) (parts []string) {
	internal := os.DirFS("../..")
	require.NoError(t, fs.WalkDir(internal, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "testing/") {
			return err
		}
		source, err := fs.ReadFile(internal, name)
		find := func(pattern *regexp.Regexp, prefix string) {
			for _, match := range pattern.FindAllSubmatch(source, -1) {
				parts = append(parts, prefix+string(match[1]))
			}
		}
		find(file, "")
		if path.Dir(name) == "storage/entry" {
			find(command, "")
		}
		find(table, path.Base(path.Dir(name))+".")
		return err
	}))
	return parts
}

func TestAllThatIsStoredBelongsToAKindWithAllAnswers(t *testing.T) {
	listed, declared := slices.Clone(Configuration), declaredParts(t)
	for _, k := range Kinds {
		require.NotContains(t, k.Fates, Fate(""), "%s lacks an answer", k.Name)
		listed = append(listed, k.Parts...)
	}
	matches := func(pattern, part string) bool {
		prefix, open := strings.CutSuffix(pattern, "*")
		return pattern == part || open && strings.HasPrefix(part, prefix)
	}
	for _, part := range declared {
		require.True(t, slices.ContainsFunc(listed, func(p string) bool { return matches(p, part) }), "add %s to a kind of state, or to Configuration", part)
	}
	for _, pattern := range listed {
		require.True(t, slices.ContainsFunc(declared, func(p string) bool { return matches(pattern, p) }), "nothing declares %s", pattern)
	}
}

func TestTheManualHasTheInventory(t *testing.T) {
	want := "| | " + strings.Join(Operations[:], " | ") + " |\n|" + strings.Repeat(" --- |", len(Operations)+1) + "\n"
	for _, k := range Kinds {
		want += "| " + k.Name
		for _, f := range k.Fates {
			want += " | " + string(f)
		}
		want += " |\n"
	}
	manual, err := os.ReadFile("../../../docs/reference/disasters.md")
	require.NoError(t, err)
	if !strings.Contains(string(manual), want) { // require.Contains would print the whole page
		t.Errorf("docs/reference/disasters.md lacks this table:\n%s", want)
	}
}
