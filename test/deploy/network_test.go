//go:build deploy

package deploy

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const (
	gateway  = "10.88.0.1" // the test's own address on the bridge
	patience = 2 * time.Minute
	poll     = 50 * time.Millisecond
)

// The files under test, which the script run names. A server would take variables that begin with METAQ_ for settings.
var (
	archive   = os.Getenv("DEPLOY_ARCHIVE") // unpacked
	imageFile = os.Getenv("DEPLOY_IMAGE")
	chart     = os.Getenv("DEPLOY_CHART")
)

func TestMain(m *testing.M) {
	if links, _ := net.Interfaces(); len(links) != 1 || archive == "" {
		fmt.Fprintln(os.Stderr, "these tests change the network: start them with test/deploy/run")
		os.Exit(2)
	}
	os.Exit(m.Run())
}

// output runs a program of the host.
func output(t *testing.T, program string, args ...string) []byte {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s: %s%s", cmd, out, &stderr)
	return out
}

func ip(t *testing.T, arguments string, values ...any) {
	t.Helper()
	output(t, "ip", strings.Fields(fmt.Sprintf(arguments, values...))...)
}

// network is a bridge with a DNS server.
type network struct {
	t        *testing.T
	search   string // the search list of its hosts
	dns      *dnsServer
	attached atomic.Int32
}

func newNetwork(t *testing.T, search string) *network {
	// Without an address of its own a bridge takes the lowest of its ports, and is unreachable for seconds whenever that changes.
	ip(t, "link add bridge0 address 02:00:00:00:00:01 type bridge")
	ip(t, "address add %s/24 dev bridge0", gateway)
	ip(t, "link set bridge0 up")
	t.Cleanup(func() { ip(t, "link delete bridge0") })
	return &network{t: t, search: search, dns: startDNS(t)}
}

// host is a network namespace on the bridge.
type host struct {
	namespace, address string
	detach             func()
}

// attach adds a host with a new address, and publishes its names.
func (n *network) attach(names ...string) host {
	number := n.attached.Add(1)
	h := host{namespace: fmt.Sprint("host", number), address: fmt.Sprint("10.88.0.", number+1)}
	ip(n.t, "netns add %s", h.namespace)
	ip(n.t, "link add %s type veth peer name eth0 netns %[1]s", h.namespace)
	ip(n.t, "link set %s master bridge0 up", h.namespace)
	for _, command := range []string{"link set lo up", "address add " + h.address + "/24 dev eth0", "link set eth0 up", "route add default via " + gateway} {
		ip(n.t, "-n %s %s", h.namespace, command)
	}
	var records []record
	for _, name := range names {
		records = append(records, record{name: name, address: h.address})
	}
	n.dns.publish(h.namespace, records)
	h.detach = sync.OnceFunc(func() {
		n.dns.publish(h.namespace, nil)
		ip(n.t, "link delete %s", h.namespace)
		ip(n.t, "netns delete %s", h.namespace)
	})
	n.t.Cleanup(h.detach)
	return h
}

// start starts a command in the host's namespace.
func (h host) start(cmd *exec.Cmd, hostname string) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that no other goroutine gets these namespaces
		namespace, err := os.Open("/run/netns/" + h.namespace)
		if err != nil {
			started <- err
			return
		}
		defer namespace.Close()
		for _, step := range []func() error{
			func() error { return unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET) },
			func() error { return unix.Unshare(unix.CLONE_NEWUTS) },
			func() error { return unix.Sethostname([]byte(hostname)) },
			cmd.Start,
		} {
			if err == nil {
				err = step()
			}
		}
		started <- err
	}()
	return <-started
}
