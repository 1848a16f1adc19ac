package doctest

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// sources returns the server's Go source as one text.
func sources(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	for _, dir := range []string{"cmd", "internal"} {
		require.NoError(t, fs.WalkDir(os.DirFS(root(t)), dir, func(name string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
				all.WriteString(read(t, name))
			}
			return err
		}))
	}
	return all.String()
}

// Operators search the page for the message that they see.
func TestQuotedMessagesExist(t *testing.T) {
	code := sources(t)
	for _, page := range []string{"docs/operations/failures.md", "docs/zh-CN/failures.md", "docs/reference/recovery.md"} {
		quotes := regexp.MustCompile(`["“]([^"”]+)["”]`).FindAllStringSubmatch(read(t, page), -1)
		require.NotEmpty(t, quotes, page)
		for _, m := range quotes {
			for part := range strings.SplitSeq(m[1], " … ") {
				if !strings.Contains(code, part) {
					t.Errorf("%s quotes %q, which the server does not say", page, part)
				}
			}
		}
	}
}

func TestPagesNamedInCodeExist(t *testing.T) {
	for _, name := range regexp.MustCompile(`docs/[\w/-]+\.md`).FindAllString(sources(t), -1) {
		require.NotEmpty(t, read(t, name))
	}
}

func TestGoNamesAreDeclared(t *testing.T) {
	declared := map[string]bool{} // client.New, Producer.Send, Message.Delay
	line := regexp.MustCompile(`(?m)(\w+): \w+ (?:\(\*?(\w+)\) |(\w+)\.)?(\w+)`)
	for _, m := range line.FindAllStringSubmatch(read(t, "docs/api.txt"), -1) {
		owner := m[2] + m[3]
		if owner == "" {
			owner = m[1]
		}
		declared[owner], declared[owner+"."+m[4]] = true, true
	}
	delete(declared, "admin") // the migration guide names Apache's package admin too
	require.True(t, declared["client.New"])
	qualified := regexp.MustCompile(`(\w+)\.[A-Z]\w*`)
	for _, page := range Pages(t) {
		for _, m := range qualified.FindAllStringSubmatch(strings.Join(page.Spans(), " "), -1) {
			if declared[m[1]] && !declared[m[0]] {
				t.Errorf("%s names %s, which is not in docs/api.txt", page.Path, m[0])
			}
		}
	}
}
