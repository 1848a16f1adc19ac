package doctest

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	link        = regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]*))?\)`) // without a scheme
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
	sourcePath  = regexp.MustCompile(`(?:^|\./)((?:client|cmd|docs|examples|internal|scripts|test)/[\w./-]*)`)
	makeTarget  = regexp.MustCompile(`(?m)^make (\w+)`)
)

// anchors names a page's headings as GitHub does.
func anchors(p Page) (names []string) {
	for _, m := range heading.FindAllStringSubmatch(p.Prose(), -1) {
		names = append(names, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return names
}

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root(t), name))
	require.NoError(t, err)
	return string(b)
}

func TestPageIsSplitIntoProseAndCode(t *testing.T) {
	p := Page{Text: "# What's `new`?\n\n```sh run\n# a `comment`\n```\n\nSee `two\nlines`.\n\n```sh\nls\n```\n"}
	require.Equal(t, []string{"# a `comment`\n"}, p.Blocks("sh run"))
	require.Equal(t, []string{"ls\n"}, p.Blocks("sh"))
	require.Equal(t, []string{"new", "two lines"}, p.Spans())
	require.Equal(t, []string{"whats-new"}, anchors(p))
}

func TestLinksResolve(t *testing.T) {
	for _, page := range Pages(t) {
		for _, m := range link.FindAllStringSubmatch(page.Prose(), -1) {
			target := page.Path
			if m[1] != "" {
				target = path.Join(path.Dir(page.Path), m[1])
			}
			require.FileExists(t, filepath.Join(root(t), target), page.Path)
			if m[2] != "" {
				require.Contains(t, anchors(Page{Text: read(t, target)}), m[2], "%s links to %s", page.Path, target)
			}
		}
	}
}

func TestTheContentsListEveryPage(t *testing.T) {
	contents := read(t, "docs/README.md")
	for _, page := range Pages(t) {
		if slices.Contains([]string{"docs/start", "docs/guides", "docs/operations", "docs/reference"}, path.Dir(page.Path)) {
			require.Contains(t, contents, "]("+strings.TrimPrefix(page.Path, "docs/")+")")
		}
	}
}

// The site takes its Chinese navigation from that page too.
func TestTheChineseREADMEListsEveryTranslation(t *testing.T) {
	contents := section(t, "README.zh-CN.md", "文档")
	for _, page := range Pages(t) {
		if path.Dir(page.Path) == "docs/zh-CN" {
			require.Contains(t, contents, "]("+page.Path+")")
		}
	}
}

func TestPathsAndMakeTargetsExist(t *testing.T) {
	makefile := read(t, "Makefile")
	for _, page := range Pages(t) {
		for _, code := range append(page.Spans(), page.Blocks("sh")...) {
			for _, m := range sourcePath.FindAllStringSubmatch(code, -1) {
				_, err := os.Stat(filepath.Join(root(t), strings.TrimSuffix(m[1], "...")))
				require.NoError(t, err, page.Path)
			}
			for _, m := range makeTarget.FindAllStringSubmatch(code, -1) {
				require.Contains(t, makefile, "\n"+m[1]+":", page.Path)
			}
		}
	}
}
