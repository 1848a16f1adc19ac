package localcluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// A Node is a server that keeps its folder and its address over restarts. The fields may be changed between starts.
type Node struct {
	// Program is the metaq binary, after an optional prefix such as "ip netns exec NAME". Signals go to the prefix, which must exec the binary.
	Program []string
	// Dir is an existing folder. It gets the data folder "data" and the ready file.
	Dir string
	// Address is the IP address and port of the broker. If it is empty, each start takes a free port, by default on 127.0.0.1.
	Address string
	// Args are flags of "metaq server". They override the node's own, which put the other listeners on free ports.
	Args []string
	// Env is added to the environment, from which the server inherits no METAQ_ variable.
	Env []string
	// LogFile collects the output of all starts. The default is "log" in Dir.
	LogFile string
	// Prepare, if set, adjusts the command before each start.
	Prepare func(*exec.Cmd)

	// Process is that of the latest start, and nil before the first.
	*Process
	// Ready is set by AwaitReady.
	Ready Ready
}

// Ready is the content of a server's ready file.
type Ready struct {
	PID       int               // as the server sees it
	Addresses map[string]string // of the open listeners: "nameserver", "broker", "vip", "grpc", "http"
}

// ReadyFile returns the path of the node's ready file.
func (n *Node) ReadyFile() string { return filepath.Join(n.Dir, "ready") }

// Arguments returns the command line after Program, with more flags at its end.
func (n *Node) Arguments(more ...string) []string {
	own := []string{"server", "--data", filepath.Join(n.Dir, "data"), "--ready-file", n.ReadyFile(), "--nameserver-port=0", "--grpc-port=0", "--http-port=0"}
	if n.Address == "" {
		return slices.Concat(own, []string{"--broker-port=0"}, n.Args, more)
	}
	host, port, _ := net.SplitHostPort(n.Address) // Start checks the address
	// The VIP port lies 2 below the broker's, where another program may listen.
	return slices.Concat(own, []string{"--bind", host, "--broker-port", port, "--vip-port=-1"}, n.Args, more)
}

// Start starts the server with more flags for this run, and does not wait for it.
func (n *Node) Start(more ...string) error {
	if len(n.Program) == 0 {
		return errors.New("start server: no program is given")
	}
	if _, _, err := net.SplitHostPort(n.Address); n.Address != "" && err != nil {
		return fmt.Errorf("start server: %w", err)
	}
	if n.Process != nil && n.CheckRunning() == nil {
		return fmt.Errorf("start server: process %d still runs in %s", n.PID(), n.Dir)
	}
	if err := os.Remove(n.ReadyFile()); err != nil && !errors.Is(err, fs.ErrNotExist) { // a killed server leaves the file behind
		return fmt.Errorf("start server: %w", err)
	}
	cmd := Command(context.Background(), n.Program[0], slices.Concat(n.Program[1:], n.Arguments(more...))...)
	cmd.Env = append(withoutSettings(), n.Env...) // a server would report METAQ_LOGIN_FILE as no setting
	if n.Prepare != nil {
		n.Prepare(cmd)
	}
	p, err := StartProcess(cmd, cmp.Or(n.LogFile, filepath.Join(n.Dir, "log")))
	if err != nil {
		return fmt.Errorf("start server: %w", err)
	}
	n.Process = p
	return nil
}

// AwaitReady waits until the started server serves, and sets n.Ready. In a cluster that takes an election, and so a majority of the nodes.
func (n *Node) AwaitReady(ctx context.Context) error {
	err := n.await(ctx, func() (bool, error) {
		ready, err := ReadReady(n.ReadyFile())
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
		n.Ready = ready
		return true, err
	})
	if err != nil {
		return fmt.Errorf("wait until the server is ready: %w", err)
	}
	return nil
}

// ReadReady reads a ready file. The error is [fs.ErrNotExist] until the server is ready.
func ReadReady(path string) (Ready, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Ready{}, err
	}
	var fields map[string]any
	if err := json.Unmarshal(text, &fields); err != nil {
		return Ready{}, fmt.Errorf("read %s: %w", path, err)
	}
	pid, _ := fields["pid"].(float64)
	ready := Ready{PID: int(pid), Addresses: map[string]string{}}
	for listener, value := range fields {
		if address, ok := value.(string); ok {
			ready.Addresses[listener] = address
		}
	}
	return ready, nil
}
