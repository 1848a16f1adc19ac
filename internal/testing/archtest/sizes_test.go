package archtest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/testenv"
)

const (
	maxFileBytes = 1 << 20
	// sizesCheckedAfter is the commit that deleted a program of 85 MB. Released history is not rewritten.
	sizesCheckedAfter = "54ffe388"
)

func TestNoFileIsLarge(t *testing.T) {
	const root = "../../.."
	_, err := os.Stat(filepath.Join(root, ".git"))
	if err != nil && os.Getenv("METAQ_TEST_SKIP") != "no" {
		t.Skip("these sources are not a git checkout, so nothing can be committed")
	}
	report(t, checkSizes(t, root, sizesCheckedAfter))
}

// checkSizes looks at the files that git would add, the index, and the commits after one: a deleted file stays in every clone.
func checkSizes(t *testing.T, root, after string) (problems []string) {
	check := func(name string, size int64) {
		if size > maxFileBytes {
			problems = append(problems, fmt.Sprintf("%s has %d bytes, more than 1 MiB: shrink or ignore the file, and remove it from each commit that has it", name, size))
		}
	}
	for name := range strings.SplitSeq(git(t, root, "", "ls-files", "-z", "--cached", "--others", "--exclude-standard"), "\x00") {
		info, err := os.Lstat(filepath.Join(root, name))
		if !errors.Is(err, fs.ErrNotExist) {
			require.NoError(t, err)
			check(name, info.Size())
		}
	}
	// A shallow clone may lack the commit.
	objects := git(t, root, "", "rev-list", "--objects", "--single-worktree", "--indexed-objects", "--ignore-missing", "HEAD", "^"+after)
	for line := range strings.Lines(git(t, root, objects, "cat-file", "--batch-check=%(objectsize) %(rest)")) {
		digits, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		size, err := strconv.ParseInt(digits, 10, 64)
		require.NoError(t, err, line)
		check(name, size)
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}

func git(t *testing.T, dir, input string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "git", args...)
	if cmd.Err != nil {
		testenv.Missing(t, "git")
	}
	cmd.Dir, cmd.Stdin, cmd.Stderr = dir, strings.NewReader(input), t.Output()
	// In a hook, these variables would select the hook's repository instead of dir.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GIT_") && !strings.HasPrefix(v, "GIT_CONFIG") })
	out, err := cmd.Output()
	require.NoError(t, err, args)
	return string(out)
}

func TestSizeRule(t *testing.T) {
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	root := t.TempDir()
	run := func(line string) string { return strings.TrimSpace(git(t, root, "", strings.Fields(line)...)) }
	write := func(name string, size int) {
		content := make([]byte, size)
		copy(content, name) // git stores equal files once
		require.NoError(t, os.WriteFile(filepath.Join(root, name), content, 0o600))
	}
	commit := func() {
		run("add --all")
		run("-c user.name=test -c user.email=test@example.com commit --quiet --message=test")
	}
	commitAndDelete := func(name string) {
		write(name, maxFileBytes+1)
		commit()
		run("rm " + name)
		commit()
	}
	found := func(after string) (names []string) {
		for _, problem := range checkSizes(t, root, after) {
			name, _, _ := strings.Cut(problem, " has 1048577 bytes")
			names = append(names, name)
		}
		return names
	}
	run("init --quiet")
	require.NoError(t, os.WriteFile(filepath.Join(root, ".gitignore"), []byte("ignored*\n"), 0o600))
	commitAndDelete("released")
	after := run("rev-parse HEAD")
	write("ignored", maxFileBytes+1)
	write("grown", maxFileBytes)
	commit()
	require.Empty(t, found(after))
	require.Equal(t, []string{"released"}, found(sizesCheckedAfter), "without the commit, all history counts")

	commitAndDelete("deleted")
	for _, name := range []string{"grown", "ignored-but-added", "new 文件", "staged"} {
		write(name, maxFileBytes+1)
	}
	run("add --force ignored-but-added staged")
	require.NoError(t, os.Remove(filepath.Join(root, "staged")))
	require.Equal(t, []string{"deleted", "grown", "ignored-but-added", "new 文件", "staged"}, found(after))
}
