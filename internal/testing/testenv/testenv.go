package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Missing skips a test that this machine cannot run. Where all tests have to run (METAQ_TEST_SKIP=no), it fails the test.
func Missing(t testing.TB, what string) {
	t.Helper()
	if os.Getenv("METAQ_TEST_SKIP") == "no" {
		t.Fatal("missing, and METAQ_TEST_SKIP=no: " + what)
	}
	t.Skip("missing: " + what)
}

// RunWithBinary runs the tests, for a TestMain. It first sets *binary to METAQ_BIN, or else to a build that lasts as long as the tests.
// It also hides the user's logins from them.
func RunWithBinary(m *testing.M, binary *string) error {
	if err := os.Setenv("METAQ_LOGIN_FILE", os.DevNull); err != nil {
		return err
	}
	if *binary = os.Getenv("METAQ_BIN"); *binary == "" {
		dir, err := os.MkdirTemp("", "metaq-binary-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(dir) }()     // a leftover fails no test
		if err := os.Chmod(dir, 0o755); err != nil { // some tests run the binary as another user
			return err
		}
		*binary = filepath.Join(dir, "metaq")
		if err := Build(*binary, "test"); err != nil {
			return err
		}
	}
	m.Run() // the testing package exits with its result
	return nil
}

// Build builds the binary with a version. It leaves out the symbols, which makes linking cheap.
func Build(path, version string) error {
	cmd := exec.Command("go", "build", "-ldflags=-s -w -X main.version="+version, "-o", path, "github.com/metaqio/metaq/cmd/metaq")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the program: %w\n%s", err, out)
	}
	return nil
}
