package audit

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryKindThatIsRecordedCanBeAskedFor(t *testing.T) {
	recorded, sources := regexp.MustCompile(`(?:audit\.Change\{[^\n]*?Kind: |\.Watch\(ctx, [\w.]+, )"([a-z-]+)"`), os.DirFS("../../..")
	require.NoError(t, fs.WalkDir(sources, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(sources, path)
		for _, found := range recorded.FindAllSubmatch(text, -1) {
			require.Contains(t, Kinds, string(found[1]), path)
		}
		return err
	}))
}
