package archtest

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// forTests are the libraries of tests that look inside their package, and so cannot move to the test module.
var forTests = []string{"github.com/stretchr/testify", "go.uber.org/goleak"}

type requirement struct {
	Path, Version string
	Indirect      bool
}

// goAlone runs the go command in the root module as its users get it: without the workspace.
func goAlone(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Stderr = "../../..", t.Output()
	cmd.Env = append(os.Environ(), "GOWORK=off", "CGO_ENABLED=0")
	out, err := cmd.Output()
	require.NoError(t, err, "go %v", args)
	return string(out)
}

// checkRequired returns one line for each requirement that would raise a user's version for nothing. imported has the modules that the product
// imports, each with the text of its go.mod.
func checkRequired(required []requirement, imported map[string]string) (problems []string) {
	for _, r := range required {
		_, needed := imported[r.Path]
		comesAnyway := false
		for _, theirs := range imported {
			comesAnyway = comesAnyway || strings.Contains(strings.Join(strings.Fields(theirs), " ")+" ", " "+r.Path+" "+r.Version+" ")
		}
		switch {
		case needed:
		case !r.Indirect && !slices.Contains(forTests, r.Path):
			problems = append(problems, "go.mod requires "+r.Path+", which the product does not import: move what needs it under test/, then make tidy")
		case !comesAnyway:
			problems = append(problems, "go.mod requires "+r.Path+" "+r.Version+", which no library of the product does: take their version, or make tidy")
		}
	}
	return problems
}

func TestModuleRequiresOnlyWhatTheProductNeeds(t *testing.T) {
	var mod struct {
		Require          []requirement
		Replace, Exclude []any
	}
	require.NoError(t, json.Unmarshal([]byte(goAlone(t, "mod", "edit", "-json")), &mod))
	require.Empty(t, slices.Concat(mod.Replace, mod.Exclude), "go install refuses a module with replace or exclude")
	goAlone(t, "list", "-deps", "-test", "./...") // fails for an import that only another module of the workspace requires

	// The tag adds the import that pins genproto.
	args := []string{"list", "-tags", "tools", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}} {{.GoMod}}{{end}}{{end}}", "./cmd/..."}
	for rel := range public {
		args = append(args, "./"+rel)
	}
	imported := map[string]string{}
	for line := range strings.Lines(goAlone(t, args...)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		imported[path] = string(text)
	}
	report(t, checkRequired(mod.Require, imported))
}

func TestRequiredRule(t *testing.T) {
	imported := map[string]string{"a.org/log": "require (\n\tgo.uber.org/goleak v1.3.10\n\ta.org/driver v1.0.0 // indirect\n)\n"}
	for r, problems := range map[requirement]int{
		{"a.org/log", "v1.0.0", false}:           0,
		{"a.org/driver", "v1.0.0", true}:         0,
		{"a.org/driver", "v1.0.0", false}:        1,
		{"a.org/other", "v1.0.0", true}:          1,
		{"go.uber.org/goleak", "v1.3.10", false}: 0,
		{"go.uber.org/goleak", "v1.4.0", false}:  1,
	} {
		require.Len(t, checkRequired([]requirement{r}, imported), problems, "%v", r)
	}
}

// make test, make lint and these rules see the modules of go.work, and no others.
func TestEveryTestIsInTheWorkspace(t *testing.T) {
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	require.NoError(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && path != root && (e.Name()[0] == '.' || slices.Contains([]string{"data", "testdata", "node_modules"}, e.Name())):
			return fs.SkipDir
		case filepath.Dir(path) == filepath.Join(root, "test", "compare") && strings.HasSuffix(path, ".go"): // the stage lint tests that module
			src, err := os.ReadFile(path)
			report(t, checkSource("test/compare/"+e.Name(), src))
			return err
		case strings.HasSuffix(path, "_test.go") && !slices.ContainsFunc(listed, func(p pkg) bool { return p.Dir == filepath.Dir(path) }):
			t.Errorf("%s is never run: add its module to go.work", path)
		}
		return nil
	}))
}
