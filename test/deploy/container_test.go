//go:build deploy

package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// image is the file that `make dist` has made.
type image struct {
	tags   []string
	root   string // its unpacked layers
	config struct {
		User                 string
		Entrypoint, Cmd, Env []string
	}
}

func loadImage(t *testing.T) *image { return loadImageFile(t, imageFile) }

func loadImageFile(t *testing.T, file string) *image {
	var manifest []struct {
		Config           string
		RepoTags, Layers []string
	}
	require.NoError(t, json.Unmarshal(output(t, "tar", "-xOf", file, "manifest.json"), &manifest))
	i := &image{tags: manifest[0].RepoTags, root: filepath.Join(t.TempDir(), "root")}
	require.NoError(t, json.Unmarshal(output(t, "tar", "-xOf", file, manifest[0].Config), &struct{ Config any }{&i.config}))
	require.NoError(t, os.Mkdir(i.root, 0o755))
	for _, layer := range manifest[0].Layers {
		output(t, "sh", "-c", `tar -xOf "$0" "$1" | tar -xz --numeric-owner -C "$2"`, file, layer, i.root)
	}
	return i
}

// container has only the image's files, and runs its programs in a user namespace as the image's user.
// It stands in for a runtime where the test owns the network: in pods, and behind balancers.
type container struct {
	t        *testing.T
	image    *image
	name     string
	root     string
	host     host
	network  *network
	env      []string
	server   *exec.Cmd
	finished chan error
}

func (i *image) newContainer(t *testing.T, n *network, name string, dnsNames ...string) *container {
	return i.containerOn(t, n, n.attach(dnsNames...), name)
}

// containerOn makes a container that shares the network of a host.
func (i *image) containerOn(t *testing.T, n *network, h host, name string) *container {
	c := &container{t: t, image: i, name: name, root: filepath.Join(t.TempDir(), "root"), host: h, network: n}
	output(t, "cp", "-al", i.root, c.root)
	c.mount("/etc/resolv.conf", "nameserver "+gateway+"\n"+n.search, 0o644)
	c.mount("/etc/hosts", "127.0.0.1 localhost\n", 0o644)
	t.Cleanup(func() {
		c.signal(syscall.SIGKILL)
		if log, _ := os.ReadFile(c.root + ".log"); len(log) > 0 && t.Failed() {
			t.Logf("log of %s:\n%s", name, log[max(len(log)-3000, 0):])
		}
	})
	return c
}

func (c *container) user() (id int) {
	_, err := fmt.Sscanf(c.image.config.User, "%d:", &id)
	require.NoError(c.t, err)
	require.NotZero(c.t, id)
	return id
}

// mount adds a file that belongs to root and to the user's group, as in a volume of Kubernetes.
func (c *container) mount(path, content string, mode os.FileMode) {
	path = filepath.Join(c.root, path)
	require.NoError(c.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(c.t, os.WriteFile(path, []byte(content), mode))
	require.NoError(c.t, os.Chown(path, 0, c.user()))
}

func (c *container) command(argv []string) *exec.Cmd {
	id := c.user()
	ids := []syscall.SysProcIDMap{{ContainerID: id, HostID: id, Size: 1}, {Size: 1}}
	return &exec.Cmd{Path: argv[0], Args: argv, Dir: "/", Env: slices.Concat(c.image.config.Env, c.env), SysProcAttr: &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID, UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true,
		Chroot: c.root, Credential: &syscall.Credential{Uid: uint32(id), Gid: uint32(id)},
	}}
}

// start runs the entry point with arguments, or else with those of the image.
func (c *container) start(args ...string) {
	if len(args) == 0 {
		args = c.image.config.Cmd
	}
	log, err := os.OpenFile(c.root+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(c.t, err)
	defer log.Close()
	server := c.command(slices.Concat(c.image.config.Entrypoint, args))
	server.Stdout, server.Stderr = log, log
	require.NoError(c.t, c.host.start(server, c.name))
	c.server, c.finished = server, make(chan error, 1)
	go func() { c.finished <- server.Wait() }()
}

// signal sends a signal to the server, if it runs, and returns how it has ended.
func (c *container) signal(s syscall.Signal) error {
	if c.server == nil {
		return nil
	}
	_ = c.server.Process.Signal(s)
	select {
	case err := <-c.finished:
		c.server = nil
		return err
	case <-time.After(patience):
		return os.ErrDeadlineExceeded
	}
}

// exec runs a program beside the server, like `docker exec`. The error includes the program's stderr.
func (c *container) exec(argv []string) (string, error) {
	var out, stderr strings.Builder
	cmd := c.command(argv)
	cmd.Stdout, cmd.Stderr = &out, &stderr
	err := c.host.start(cmd, c.name)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("%w: %s", err, &stderr)
	}
	return out.String(), err
}

func (c *container) tryMetaq(args ...string) (string, error) {
	return c.exec(slices.Concat(c.image.config.Entrypoint, args))
}

func (c *container) metaq(args ...string) string {
	c.t.Helper()
	out, err := c.tryMetaq(args...)
	require.NoError(c.t, err, "metaq %v: %s", args, out)
	return out
}
