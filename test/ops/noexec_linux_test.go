package ops_test

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// vm.memfd_noexec belongs to a pid namespace. The server gets one of its own, and the machine's setting stays.
func TestAKernelThatForbidsExecutableMemoryFiles(t *testing.T) {
	const setting = "/proc/sys/vm/memfd_noexec"
	ours, err := os.ReadFile(setting)
	if err != nil {
		missing(t, "Linux 6.3 or newer, which can forbid executable memory files: "+err.Error())
	}
	strictly := func(args ...string) *exec.Cmd {
		cmd := exec.Command("sh", append([]string{"-c", `test $$ = 1 && echo 2 > "$0" && exec "$@"`, setting}, args...)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
		return cmd
	}
	out, err := strictly("cat", setting).CombinedOutput()
	if err != nil {
		missing(t, fmt.Sprintf("the right to make a pid namespace and to set %s in it, which root has: %v %s", setting, err, out))
	}
	require.Equal(t, "2\n", string(out))

	dir := t.TempDir()
	s := launchBy(t, dir, strictly(append([]string{binary}, arguments(dir)...)...))
	s.awaitReady()
	require.Equal(t, 1, s.pid)
	c := s.dial()
	c.mustSend("T", 0, []byte("through the ring"))
	require.Equal(t, []string{"through the ring"}, c.read("T", 0))
	s.stop()
	after, err := os.ReadFile(setting)
	require.NoError(t, err)
	require.Equal(t, ours, after)
}
