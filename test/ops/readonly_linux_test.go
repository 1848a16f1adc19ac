package ops_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

func remount(t *testing.T, disk string, flags uintptr) {
	t.Helper()
	require.NoError(t, unix.Mount("", disk, "", unix.MS_REMOUNT|flags, ""))
}

// command runs a command of the program against the server.
func (s *server) command(words string) (string, error) {
	cmd := exec.CommandContext(s.t.Context(), binary, append(strings.Fields(words), "--server", s.addrs["nameserver"])...)
	cmd.Env = environment()
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// requireOnlyReads checks that the n messages of T can be read, and that senders and operators are told a cause.
func (s *server) requireOnlyReads(n int, cause string) {
	s.t.Helper()
	c := s.dial()
	checkFull(s.t, c.read("T", 0), n)
	a := c.send("T", 0, fullMessage(n))
	require.EqualValues(s.t, protocol.RespServiceNotAvailable, a.Code, a.Remark)
	require.Contains(s.t, a.Remark, cause)
	status, body := s.get("http", "/readyz")
	require.Equal(s.t, http.StatusServiceUnavailable, status)
	require.Contains(s.t, body, cause)
	for _, words := range []string{"topic list", "group list", "message get --topic T --from earliest --count 1"} {
		out, err := s.command(words)
		require.NoError(s.t, err, "%s: %s", words, out)
	}
}

// untilReady waits until the server says that it takes sends, without sending.
func (s *server) untilReady() {
	s.t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for late := time.Now().Add(limit); ; <-tick.C {
		status, body := s.get("http", "/readyz")
		if status == http.StatusOK {
			return
		}
		require.Less(s.t, time.Now(), late, body)
	}
}

// sendKeyed sends the first n messages of T. They have keys, whose index has files of its own.
func (c *client) sendKeyed(n int) {
	c.t.Helper()
	for i := range n {
		a := c.call(sendCommand("T", 0, fullMessage(i), func(h *protocol.SendMessageRequest) {
			h.Properties = &protocol.Field{Value: fmt.Appendf(nil, "KEYS\x01k%d\x02", i)}
		}))
		require.EqualValues(c.t, protocol.RespSuccess, a.Code, a.Remark)
	}
}

func TestStartOnAReadOnlyFileSystem(t *testing.T) {
	for name, how := range map[string]struct {
		end  func(*server)
		more []string
	}{
		"stopped":                            {(*server).stop, nil},
		"killed":                             {(*server).kill, []string{"--durability", "async"}},
		"killed before its first checkpoint": {(*server).kill, []string{"--set", "checkpoint-bytes=64MiB"}},
	} {
		t.Run(name, func(t *testing.T) {
			const n = 150
			disk, settings := smallDisk(t, "64m"), append(fullSettings, how.more...)
			s := onDisk(t, disk, settings...)
			s.dial().sendKeyed(n)
			how.end(s)
			remount(t, disk, unix.MS_RDONLY)

			s = onDisk(t, disk, settings...)
			s.requireOnlyReads(n, "read-only")
			out, err := s.command("topic create U")
			require.Error(t, err)
			require.Contains(t, out, "read-only")
			require.Contains(t, refused(t, arguments(disk)...), "is in use")
			s.stop()

			s = onDisk(t, disk, append(settings, "--set", "cluster=renamed")...) // a topic of this name is due
			remount(t, disk, 0)
			s.untilReady()
			s.dial().mustSend("T", 0, fullMessage(n))
			s.stop()
			s = onDisk(t, disk, settings...)
			checkFull(t, s.dial().read("T", 0), n+1)
			s.stop()
		})
	}
}

// takeInodes makes empty files in a folder until the disk has no inode left.
func takeInodes(t *testing.T, dir string) {
	t.Helper()
	for range 1000 {
		f, err := os.CreateTemp(dir, "")
		if err != nil {
			require.ErrorIs(t, err, unix.ENOSPC)
			return
		}
		require.NoError(t, f.Close())
	}
	t.Fatal("there are inodes without end")
}

func TestNoInodes(t *testing.T) {
	disk := smallDisk(t, "128m,nr_inodes=200")
	others := filepath.Join(disk, "others")
	require.NoError(t, os.Mkdir(others, 0o700))
	settings := append(fullSettings, "--durability", "async", "--set", "checkpoint-bytes=64MiB", "--set", "checkpoint-interval=1h") // none gives inodes back
	s := onDisk(t, disk, settings...)
	s.dial().sendKeyed(150)
	takeInodes(t, others)
	n := fill(t, s.dial(), 150)
	s.requireOnlyReads(n, "inodes")
	s.stop()

	takeInodes(t, others)
	s = onDisk(t, disk, append(settings, "--set", "checkpoint-bytes=1MiB")...)
	s.requireOnlyReads(n, "inodes")
	s.awaitLog("checkpoint waits")
	require.NoError(t, os.RemoveAll(others))
	s.untilReady()
	require.FileExists(t, filepath.Join(disk, "data", "broker-a", "async"), "a crash from now on is noticed")
	s.dial().mustSend("T", 0, fullMessage(n))
	s.stop()
	s = onDisk(t, disk, settings...)
	checkFull(t, s.dial().read("T", 0), n+1)
	s.stop()
}
