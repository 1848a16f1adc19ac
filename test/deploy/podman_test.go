//go:build deploy

package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Podman's default limits need the right to raise them, and its default subnet is that of the other tests' bridge.
const containersConf = `[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
tmp_dir = "%[1]s/tmp"
[network]
network_backend = "netavark"
network_config_dir = "%[1]s/networks"
default_subnet = "10.87.0.0/24"
`

// vfs works on every file system, also inside another container.
const storageConf = `[storage]
driver = "vfs"
graphroot = "%s"
runroot = "%s/storage"
`

// usePodman gives the test a Podman that has only the image, and shares no state with that of the machine.
func usePodman(t *testing.T) {
	run, err := os.MkdirTemp("/run", "podman") // paths of sockets must be short
	require.NoError(t, err)
	for variable, text := range map[string]string{
		"CONTAINERS_CONF": fmt.Sprintf(containersConf, run), "CONTAINERS_STORAGE_CONF": fmt.Sprintf(storageConf, t.TempDir(), run),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(run, variable), []byte(text), 0o600))
		t.Setenv(variable, filepath.Join(run, variable))
	}
	t.Cleanup(func() {
		if t.Failed() {
			for id := range strings.FieldsSeq(podman(t, "ps", "--all", "--quiet")) {
				t.Logf("log of %s:\n%s", id, podman(t, "logs", "--tail", "20", id))
			}
		}
		podman(t, "rm", "--all", "--force", "--time", "0")
	})
	podman(t, "load", "--input", imageFile)
}

// podman returns the output. Only for logs it includes stderr, where the server writes.
func podman(t *testing.T, args ...string) string {
	t.Helper()
	if args[0] == "logs" {
		out, err := exec.Command("podman", args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	return strings.TrimSpace(string(output(t, "podman", args...)))
}

func imageTag(t *testing.T) string {
	return podman(t, "images", "--format", "{{.Repository}}:{{.Tag}}")
}

// podmanContainer is a container that Podman runs.
type podmanContainer struct {
	t  *testing.T
	id string
}

// runImage starts the image, and waits until it is healthy.
func runImage(t *testing.T, flags ...string) podmanContainer {
	c := podmanContainer{t, podman(t, append(append([]string{"run", "--detach", "--pull", "never"}, flags...), imageTag(t))...)}
	require.Eventually(t, func() bool { return checkHealth(c.id) }, patience, poll)
	return c
}

// checkHealth runs the image's health check. Podman leaves that to timers of systemd, which the tests do not have.
func checkHealth(id string) bool {
	return exec.Command("podman", "healthcheck", "run", id).Run() == nil
}

func (c podmanContainer) inspect(format string) string {
	return podman(c.t, "inspect", "--format", format, c.id)
}

// tryMetaq runs a command beside the server. The error includes its stderr.
func (c podmanContainer) tryMetaq(args ...string) (string, error) {
	var out, stderr strings.Builder
	cmd := exec.Command("podman", append([]string{"exec", c.id, "metaq"}, args...)...)
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%w: %s", err, &stderr)
	}
	return out.String(), nil
}

func (c podmanContainer) requirePortsOnLoopback() {
	for line := range strings.SplitSeq(podman(c.t, "port", c.id), "\n") {
		require.Contains(c.t, line, "-> 127.0.0.1:", "anonymous clients are allowed")
	}
}
