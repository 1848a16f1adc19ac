// Package ops_test runs the built program as an operator does: start, stop, kill, full disk, wrong settings. The binary
// is built once, or taken from METAQ_BIN.
package ops_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/testenv"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// limit is how long anything may take on a slow machine; nothing waits for it to pass.
const limit = 60 * time.Second

var binary string

var missing = testenv.Missing

// roleEnv says what the test's own binary is when a test starts it again: one of roles.
const roleEnv = "METAQ_OPS_ROLE"

var roles = map[string]func(args []string) error{"member": runMember, "shop": runShop, "ledger": runLedger}

func TestMain(m *testing.M) {
	var err error
	if role := os.Getenv(roleEnv); role != "" {
		err = roles[role](os.Args[1:])
	} else {
		err = testenv.RunWithBinary(m, &binary)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// server is a started [localcluster.Node] whose errors fail the test.
type server struct {
	t     testing.TB
	node  *localcluster.Node
	addrs map[string]string // of the listeners
	pid   int               // as the ready file says
}

// newNode describes a server with its data in dir, on free ports; its segments are small, since tests are many.
func newNode(dir string) *localcluster.Node {
	return &localcluster.Node{Program: []string{binary}, Dir: dir, Args: []string{"--set", "segment-bytes=16MiB"}}
}

func arguments(dir string, more ...string) []string { return newNode(dir).Arguments(more...) }

// start starts a server and waits until it is ready.
func start(t testing.TB, dir string, more ...string) *server {
	t.Helper()
	return startNode(t, newNode(dir), more...)
}

// startNode is start for a node that the test has adjusted.
func startNode(t testing.TB, n *localcluster.Node, more ...string) *server {
	t.Helper()
	n.LogFile = filepath.Join(t.TempDir(), "log") // the node's folder may be on a full disk
	require.NoError(t, n.Start(more...))
	t.Cleanup(func() {
		n.Kill()
		if t.Failed() {
			t.Logf("the server in %s said:\n%s", n.Dir, n.Log())
		}
	})
	s := &server{t: t, node: n}
	s.requireStep(n.AwaitReady)
	s.addrs, s.pid = n.Ready.Addresses, n.Ready.PID
	return s
}

var environment = localcluster.Environment

// requireStep fails the test if a step returns an error or hangs.
func (s *server) requireStep(step func(context.Context) error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	require.NoError(s.t, step(ctx))
}

func (s *server) readyFile() string { return s.node.ReadyFile() }

// awaitLog waits until the log says something.
func (s *server) awaitLog(text string) {
	s.t.Helper()
	s.requireStep(func(ctx context.Context) error { return s.node.AwaitLog(ctx, text) })
}

func (s *server) signal(sig syscall.Signal) {
	s.t.Helper()
	require.NoError(s.t, s.node.Signal(sig))
}

// wait waits until the process has ended and returns its exit code; -1 when a signal ended it.
func (s *server) wait() (code int) {
	s.t.Helper()
	s.requireStep(func(ctx context.Context) (err error) {
		code, err = s.node.Wait(ctx)
		return err
	})
	return code
}

// stop ends the server in order, as it has to: with code 0, and without its ready file.
func (s *server) stop() {
	s.t.Helper()
	s.requireStep(s.node.Stop)
	_, err := os.Stat(s.readyFile())
	require.ErrorIs(s.t, err, os.ErrNotExist, "the ready file is removed")
}

// kill ends the server without a chance to do anything.
func (s *server) kill() {
	s.t.Helper()
	require.NoError(s.t, s.node.CheckRunning())
	s.node.Kill()
	require.Equal(s.t, -1, s.wait())
	require.NoError(s.t, os.Remove(s.readyFile()))
}

// readReady reads the ready file of a server that may have been restarted.
func readReady(path string) (addrs map[string]string, pid int, err error) {
	ready, err := localcluster.ReadReady(path)
	return ready.Addresses, ready.PID, err
}

// get asks a listener by HTTP.
func (s *server) get(listener, path string) (status int, body string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.addrs[listener]+path, nil)
	require.NoError(s.t, err)
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	require.NoError(s.t, err)
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	require.NoError(s.t, err)
	return res.StatusCode, string(b)
}

// metric reads a metric without labels but the shard's.
func (s *server) metric(name string) float64 {
	s.t.Helper()
	_, text := s.get("http", "/metrics")
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, name); ok && (rest[0] == '{' || rest[0] == ' ') {
			v, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			require.NoError(s.t, err)
			return v
		}
	}
	s.t.Fatalf("there is no metric %s", name)
	return 0
}

// refused runs a server that is expected not to start, and returns what it said.
func refused(t *testing.T, args ...string) string {
	t.Helper()
	return refusedAs(t, nil, args...)
}

// refusedAs is refused for another user; nil: ours.
func refusedAs(t *testing.T, user *syscall.SysProcAttr, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env, cmd.SysProcAttr = environment(), user
	var out, log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &log
	err := cmd.Run()
	require.Error(t, err, "it ran:\n%s", &log)
	require.Equal(t, 1, cmd.ProcessState.ExitCode(), "%v\n%s", err, &log)
	require.Empty(t, out.String(), "stdout is for results")
	return log.String()
}
