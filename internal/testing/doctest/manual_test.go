package doctest

import (
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// original is the last line of a translation.
var original = regexp.MustCompile(`<!-- translates (\S+) (\w+) -->\n$`)

func TestTranslationsAreCurrent(t *testing.T) {
	for _, page := range Pages(t) {
		if !strings.Contains(page.Path, "zh-CN") {
			continue
		}
		m := original.FindStringSubmatch(page.Text)
		require.NotNil(t, m, "%s must end with <!-- translates PAGE CHECKSUM -->", page.Path)
		sum := fmt.Sprintf("%.4x", sha256.Sum256([]byte(read(t, m[1]))))
		require.Equal(t, sum, m[2], "%s has changed: translate the change in %s, and write %s into its last line", m[1], page.Path, sum)
	}
}

func TestTheManualIsShort(t *testing.T) {
	words := map[string]int{}
	for _, page := range Pages(t) {
		words[path.Dir(page.Path)] += len(strings.Fields(page.Text))
	}
	require.LessOrEqual(t, words["docs/start"]+words["docs/guides"]+words["docs/operations"], 25_000, "move corner cases to docs/reference")
	require.LessOrEqual(t, words["docs/reference"], 80_000, "cut what nobody looks up, and move what only maintainers need into a doc.go")
}

// A code block with a file as its title is a part of that file, which other tests run.
func TestExcerptsAreCurrent(t *testing.T) {
	title, excerpts := regexp.MustCompile(`title="(.*)"`), 0
	for _, page := range Pages(t) {
		for _, block := range fenced.FindAllStringSubmatch(page.Text, -1) {
			if file := title.FindStringSubmatch(block[1]); file != nil {
				excerpts++
				require.Contains(t, strings.Join(strings.Fields(read(t, file[1])), " "), strings.Join(strings.Fields(block[2]), " "), page.Path)
			}
		}
	}
	require.Positive(t, excerpts)
}
