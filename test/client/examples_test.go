// The folders below have the tests of the optional client packages that need a driver, a server or an SDK.
package client_test

import (
	"go/doc"
	"go/format"
	"go/parser"
	"go/token"
	"io/fs"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/metaqtest"
)

var (
	prints     = regexp.MustCompile(`// Prints:(.*(?:\n\t//.*)*)`)
	importHint = regexp.MustCompile(`import _ "[^"]+"`)
	address    = regexp.MustCompile(`(127\.0\.0\.1|localhost):\d+`)
)

// An example that needs a driver or a server cannot run in its package. It is run here, as the program that its documentation page shows.
func TestExamplesRunWhenCopied(t *testing.T) {
	const root = "../../client/"
	found := 0
	require.NoError(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil || !prints.Match(source) {
			return err
		}
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, source, parser.ParseComments)
		require.NoError(t, err)
		for _, example := range doc.Examples(file) {
			if example.Output != "" {
				continue
			}
			found++
			t.Run(filepath.Base(filepath.Dir(path))+".Example"+example.Name, func(t *testing.T) {
				require.NotNil(t, example.Play, "it uses something that is not in its file")
				var program strings.Builder
				require.NoError(t, format.Node(&program, files, example.Play))
				runExample(t, program.String())
			})
		}
		return nil
	}))
	require.Positive(t, found)
}

func runExample(t *testing.T, program string) {
	want := prints.FindStringSubmatch(program)
	require.NotNil(t, want, "an example says what it prints")
	program = strings.Replace(program, "package main\n", "package main\n"+importHint.FindString(program), 1)
	program = address.ReplaceAllStringFunc(program, func(usual string) string { return serverFor(t, usual) })
	dir := t.TempDir()
	source, binary := filepath.Join(dir, "main.go"), filepath.Join(dir, "example")
	require.NoError(t, os.WriteFile(source, []byte(program), 0o600))
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", binary, source)
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // as make test has compiled the packages
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)

	run := exec.CommandContext(t.Context(), binary)
	run.Dir, run.Stderr = dir, t.Output()
	out, err = run.Output()
	require.NoError(t, err)
	require.Equal(t, strings.TrimSpace(strings.ReplaceAll(want[1], "\t// ", "")), strings.TrimSpace(string(out)))
}

// serverFor starts what usually listens at an address, and tells where it does now.
func serverFor(t *testing.T, usual string) string {
	switch usual {
	case "127.0.0.1:9876":
		return metaqtest.Start(t).Addr()
	case "127.0.0.1:6379":
		return miniredis.RunT(t).Addr()
	}
	require.Equal(t, "127.0.0.1:9000", usual, "no server is known for this address")
	memory := s3mem.New()
	require.NoError(t, memory.CreateBucket("large"))
	s3 := httptest.NewServer(gofakes3.New(memory).Server())
	t.Cleanup(s3.Close)
	return s3.Listener.Addr().String()
}
