package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
)

// limitMemory has the node start in a memory cgroup, which also bounds its page cache. The cgroup lies below the test's own, whose limits still apply.
func (n *node) limitMemory(bytes int64) {
	own, err := os.ReadFile("/proc/self/cgroup")
	require.NoError(n.t, err)
	var parent, setting string
	for line := range strings.Lines(string(own)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			parent, setting = "/sys/fs/cgroup/memory"+fields[2], "memory.limit_in_bytes"
		case fields[1] == "" && parent == "":
			parent, setting = "/sys/fs/cgroup"+fields[2], "memory.max"
		}
	}
	dir, err := os.MkdirTemp(parent, "metaq-test-")
	if err == nil {
		n.t.Cleanup(func() {
			n.kill()
			eventually(n.t, func() error { return os.Remove(dir) })
		})
		err = os.WriteFile(filepath.Join(dir, setting), []byte(strconv.FormatInt(bytes, 10)), 0)
	}
	if err != nil {
		missing(n.t, fmt.Sprintf("the right to make a memory cgroup: %v", err))
	}
	n.program = append([]string{"sh", "-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(dir, "cgroup.procs")}, n.program...)
}

// diskReads is the bytes that the kernel has read from the disk for the nodes.
func (g group) diskReads() (bytes int64) {
	for _, n := range g {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", n.server.PID()))
		require.NoError(n.t, err)
		_, value, _ := strings.Cut(string(text), "\nread_bytes:")
		var read int64
		_, err = fmt.Sscan(value, &read)
		require.NoError(n.t, err)
		bytes += read
	}
	return bytes
}
