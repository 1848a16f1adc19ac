package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/tools/doctor"
)

// metaq runs a command line.
func metaq(args ...string) (code int, stdout, stderr string) {
	var out, err bytes.Buffer
	code = run(args, &out, &err)
	return code, out.String(), err.String()
}

func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		args   string
		code   int
		stdout string
		stderr string
	}{
		{"", exitDone, "Work with messages:", ""},
		{"help", exitDone, "metaq demo", ""},
		{"version", exitDone, "data format 20", ""},
		{"version --output json", exitDone, `"format": 20`, ""},
		{"version --output xml", exitUsage, "", "it is table or json"},
		{"version surplus", exitUsage, "", "metaq: "},
		{"servr", exitUsage, "", "there is no command \"servr\"; did you mean `metaq server`?"},
		{"server --broker-prt 1", exitUsage, "", "did you mean `metaq server --broker-port 1`?"},
		{"server --max-mesage-bytes 1", exitUsage, "", "did you mean `metaq server --set max-message-bytes=VALUE`?"},
		{"server --set nonsense=1", exitFailed, "", "nonsense"},
		{"server --bind 0.0.0.0", exitFailed, "", "--allow-anonymous"},
		{"server --config /nowhere.yaml", exitFailed, "", "no such configuration file"},
		{"doctor a b", exitUsage, "", "metaq: "},
	} {
		code, stdout, stderr := metaq(strings.Fields(c.args)...)
		require.Equal(t, c.code, code, c.args)
		require.Contains(t, stdout, c.stdout, c.args)
		require.Contains(t, stderr, c.stderr, c.args)
		if c.code != exitDone {
			require.Empty(t, stdout, "errors go to stderr: %s", c.args)
		}
	}
}

func TestEveryCommandHasAnExampleAndAGroup(t *testing.T) {
	for _, cmd := range newRoot(nil, nil).Commands() {
		walk(cmd, func(c *cobra.Command) {
			require.NotEmpty(t, c.Short, c.CommandPath())
			require.NotEmpty(t, c.Example, c.CommandPath())
		})
		require.Equal(t, cmd.Hidden, cmd.GroupID == "", cmd.CommandPath())
	}
}

func walk(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, c := range cmd.Commands() {
		walk(c, visit)
	}
}

// settingsFor are settings of a server on free ports below dir.
func settingsFor(t *testing.T, dir string) daemon.Settings {
	t.Helper()
	s, _, err := daemon.Load(daemon.Sources{Flags: map[string]string{
		"data": filepath.Join(dir, "data"), "ready-file": filepath.Join(dir, "ready"),
		"nameserver-port": "0", "broker-port": "0", "grpc-port": "0", "http-port": "0", "kafka-port": "0", "amqp-port": "0", "stomp-port": "0",
	}})
	require.NoError(t, err)
	return s
}

func TestServerRunsUntilItIsStopped(t *testing.T) {
	dir := t.TempDir()
	s := settingsFor(t, dir)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- serveQuietly(ctx, s) }()

	ready := awaitReady(t, s.ReadyFile, done)
	for _, listener := range daemon.Listeners {
		addr, ok := ready[listener].(string)
		require.True(t, ok, listener)
		conn, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	}
	_, held, err := daemon.LockOwnerOf(s.Data)
	require.NoError(t, err)
	require.True(t, held)

	second := s
	second.ReadyFile = ""
	require.ErrorContains(t, serveQuietly(ctx, second), "is in use by process")

	cancel()
	require.NoError(t, <-done)
	_, err = os.Stat(s.ReadyFile)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, held, err = daemon.LockOwnerOf(s.Data)
	require.NoError(t, err)
	require.False(t, held)
}

// awaitReady looks for the ready file until it is there or the server has ended.
func awaitReady(t *testing.T, path string, done <-chan error) (ready map[string]any) {
	t.Helper()
	ready, err := awaitReadyOrEnd(path, done)
	require.NoError(t, err)
	return ready
}

// awaitReadyOrEnd returns the error with which the server ended, if it did.
func awaitReadyOrEnd(path string, done <-chan error) (ready map[string]any, err error) {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	limit := time.After(time.Minute)
	for {
		select {
		case err := <-done:
			return nil, fmt.Errorf("the server ended: %w", err)
		case <-limit:
			return nil, errors.New("the server did not become ready")
		case <-tick.C:
			b, err := os.ReadFile(path)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err == nil {
				err = json.Unmarshal(b, &ready)
			}
			return ready, err
		}
	}
}

// diagnose runs the doctor and returns its findings by check.
func diagnose(t *testing.T, args ...string) (code int, found map[string]doctor.Finding) {
	t.Helper()
	code, stdout, _ := metaq(append([]string{"doctor", "--output", "json"}, args...)...)
	var list []doctor.Finding
	require.NoError(t, json.Unmarshal([]byte(stdout), &list), stdout)
	found = map[string]doctor.Finding{}
	for _, f := range list {
		found[f.Area+" "+f.Check] = f
	}
	return code, found
}

func TestDoctorOnAFreshFolder(t *testing.T) {
	dir := t.TempDir()
	code, found := diagnose(t, filepath.Join(dir, "data"), "--set", "disk-stop-use=100", "--set", "disk-max-use=100")
	require.Equal(t, exitDone, code, found)
	require.Equal(t, doctor.OK, found["data folder"].State)
	require.Contains(t, found["data folder"].Found, "does not exist yet")
	require.Equal(t, doctor.OK, found["configuration settings"].State)
	require.Contains(t, found, "machine kernel")
	require.Contains(t, found, "machine open files")
	require.Contains(t, found, "machine disk")
	require.Contains(t, found, "machine clock")
}

func TestDoctorOnAUsedFolder(t *testing.T) {
	dir := t.TempDir()
	data, err := daemon.OpenData(dir)
	require.NoError(t, err)
	logDir := filepath.Join(dir, "broker-a", "log")
	require.NoError(t, os.MkdirAll(logDir, 0o700))
	segment := func(name string, size int, age time.Duration) {
		path := filepath.Join(logDir, name)
		require.NoError(t, os.WriteFile(path, make([]byte, size), 0o600))
		at := time.Now().Add(-age)
		require.NoError(t, os.Chtimes(path, at, at))
	}
	segment("00000000000000000000", 100, time.Hour)
	segment("00000000000000000100", 100, time.Hour)
	_, found := diagnose(t, dir)
	require.Equal(t, doctor.OK, found["data log broker-a"].State)
	require.Contains(t, found["data log broker-a"].Found, "2 segments")
	require.Contains(t, found["data lock"].Found, "held by process")
	require.Contains(t, found["data format"].Found, data.Node.ID)
	require.NoError(t, data.Close())

	segment("00000000000000000300", 100, -time.Hour)
	code, found := diagnose(t, dir)
	require.Equal(t, exitFailed, code)
	require.Equal(t, doctor.Fail, found["data log broker-a"].State)
	require.Contains(t, found["data lock"].Found, "free")
}

func TestDoctorTellsWhatIsWrong(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "node"), []byte(`{"id":"x","format":9,"needs":"3.0.0"}`), 0o600))
	code, found := diagnose(t, dir, "--bind", "0.0.0.0")
	require.Equal(t, exitFailed, code)
	require.Equal(t, doctor.Fail, found["configuration settings"].State)
	require.Equal(t, "install metaq 3.0.0 or newer", found["data format"].Do)

	_, stdout, _ := metaq("doctor", dir)
	require.Contains(t, stdout, "→ install metaq 3.0.0 or newer")
	require.NotContains(t, stdout, "\x1b[", "no colours where no terminal is")
}

func TestDoctorFindsDamage(t *testing.T) {
	l := startLive(t, func(s *daemon.Settings) { s.SegmentBytes = 1 << 20 })
	l.ok("topic create orders --queues 1")
	l.ok("message send --topic orders --body message --count 30")
	l.stop()
	shard, names := filepath.Join(l.data, "broker-a"), filepath.Join(l.data, "nameserver")
	ask := func() map[string]doctor.Finding {
		_, found := diagnose(t, l.data, "--set", "disk-stop-use=100", "--set", "disk-max-use=100")
		return found
	}
	found := ask()
	for _, check := range []string{"log broker-a", "log bytes broker-a", "views broker-a", "newest message"} {
		require.Equal(t, doctor.OK, found["data "+check].State, "%s: %v", check, found)
	}
	require.NotContains(t, found, "data term broker-a")

	overwriteText(t, l.data, "message", "xxxxxxx")
	require.NoError(t, os.WriteFile(filepath.Join(shard, "raft"), []byte("no term"), 0o600))
	require.NoError(t, os.MkdirAll(names, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(names, "nameserver.json"), []byte("{,}"), 0o600))
	tables, err := filepath.Glob(filepath.Join(shard, "views", "*.sst"))
	require.NoError(t, err)
	require.NotEmpty(t, tables)
	for _, table := range tables {
		b, err := os.ReadFile(table)
		require.NoError(t, err)
		b[10] ^= 0x55
		require.NoError(t, os.WriteFile(table, b, 0o600))
	}
	found = ask()
	require.Equal(t, doctor.Fail, found["data log bytes broker-a"].State)
	require.Contains(t, found["data log bytes broker-a"].Found, "lost: orders queue 0 offset 0")
	require.Contains(t, found["data log bytes broker-a"].Do, "metaq log repair "+shard+" --dry-run")
	require.Equal(t, doctor.Warn, found["data term broker-a"].State)
	require.Contains(t, found["data term broker-a"].Do, "nothing is lost")
	require.Equal(t, doctor.Warn, found["data views broker-a"].State, found["data views broker-a"])
	require.Contains(t, found["data views broker-a"].Do, "folds the views from it again")
	require.Equal(t, doctor.Fail, found["data name server"].State)
	require.Contains(t, found["data name server"].Found, "line 1")
}
