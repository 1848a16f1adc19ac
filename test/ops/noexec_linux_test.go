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
	strictly := func(program ...string) []string {
		return append([]string{"sh", "-c", `test $$ = 1 && echo 2 > "$0" && exec "$@"`, setting}, program...)
	}
	inNamespace := func(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID} }
	probe := exec.Command("sh", strictly("cat", setting)[1:]...)
	inNamespace(probe)
	out, err := probe.CombinedOutput()
	if err != nil {
		missing(t, fmt.Sprintf("the right to make a pid namespace and to set %s in it, which root has: %v %s", setting, err, out))
	}
	require.Equal(t, "2\n", string(out))

	n := newNode(t.TempDir())
	n.Program, n.Prepare = strictly(binary), inNamespace
	s := startNode(t, n)
	require.Equal(t, 1, s.pid)
	c := s.dial()
	c.mustSend("T", 0, []byte("through the ring"))
	require.Equal(t, []string{"through the ring"}, c.read("T", 0))
	s.stop()
	after, err := os.ReadFile(setting)
	require.NoError(t, err)
	require.Equal(t, ours, after)
}
