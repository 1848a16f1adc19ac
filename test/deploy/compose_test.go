//go:build deploy

package deploy

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// project is a Compose file of the archive, which Docker Compose runs on Podman.
type project struct {
	t    *testing.T
	file string
}

func newProject(t *testing.T, name string) *project {
	usePodman(t)
	socket := filepath.Join(t.TempDir(), "socket")
	service := exec.Command("podman", "system", "service", "--time", "0", "unix://"+socket)
	require.NoError(t, service.Start())
	t.Cleanup(func() {
		service.Process.Kill()
		service.Wait()
	})
	require.Eventually(t, func() bool { return exec.Command("podman", "--url", "unix://"+socket, "version").Run() == nil }, patience, poll)
	t.Setenv("DOCKER_HOST", "unix://"+socket)
	config := t.TempDir() // the user's could name another engine
	require.NoError(t, os.WriteFile(filepath.Join(config, "config.json"), []byte("{}"), 0o600))
	t.Setenv("DOCKER_CONFIG", config)
	return &project{t, filepath.Join(archive, "deploy/compose", name)}
}

func (p *project) compose(args ...string) string {
	p.t.Helper()
	return string(output(p.t, "docker-compose", append([]string{"--file", p.file}, args...)...))
}

// up starts what does not run, as the manual says, and returns the containers of some services.
func (p *project) up(services ...string) (containers []podmanContainer) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var checks sync.WaitGroup
	defer checks.Wait()
	defer cancel()
	checks.Go(func() { // in the place of systemd's timers
		for pause(ctx, time.Second) {
			running, _ := exec.Command("podman", "ps", "--quiet").Output()
			for id := range strings.FieldsSeq(string(running)) {
				checkHealth(id)
			}
		}
	})
	// On Podman, Compose takes every container for outdated.
	p.compose("up", "--wait", "--wait-timeout", "120", "--pull", "never", "--no-recreate")
	for _, service := range services {
		c := podmanContainer{p.t, strings.TrimSpace(p.compose("ps", "--quiet", service))}
		require.Equal(p.t, "healthy", c.inspect("{{.State.Health.Status}}"))
		containers = append(containers, c)
	}
	return containers
}

// requireClientsInside sends to the topic orders as other containers of the project's network do, by the classic protocol and by Kafka's.
func requireClientsInside(t *testing.T, network, service string, nodes []podmanContainer) {
	podman(t, "run", "--rm", "--network", network, "--no-healthcheck", imageTag(t), "message", "send", "--topic", "orders", "--body", "hello", "--count", "3",
		"--server", service+":9876")
	var addresses []string
	for _, c := range nodes {
		addresses = append(addresses, c.inspect("{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"))
	}
	sendByKafka(t, addresses[0]+":9092", "", func(host string) string {
		require.Contains(t, addresses, host)
		return host
	})
}

// onHost runs the archive's program outside of any container.
func onHost(t *testing.T, args ...string) string {
	t.Helper()
	return string(output(t, filepath.Join(archive, "metaq"), args...))
}

func requireLoopback(t *testing.T) func(host string) string {
	return func(host string) string {
		require.Equal(t, "127.0.0.1", host)
		return host
	}
}

func TestComposeOneNode(t *testing.T) {
	p := newProject(t, "one-node.yaml")
	nodes := p.up("metaq")
	nodes[0].requirePortsOnLoopback()
	requireEveryProtocol(t)
	requireClientsInside(t, "metaq_default", "metaq", nodes)
	sendByKafka(t, "127.0.0.1:9092", "", requireLoopback(t))

	p.compose("down")
	p.up("metaq")
	requireKeptMessage(t)
	metaq := []string{"exec", "--no-tty", "metaq", "metaq"}
	require.Contains(t, p.compose(append(metaq, "alarm", "list", "--server", "metaq:8080", "--output", "json")...), "[", "the API answers under the service's name")
	require.NotEmpty(t, p.compose(append(metaq, "access", "init")...), "the manual's way to a first user")
}

func TestComposeThreeNodes(t *testing.T) {
	t.Setenv("METAQ_CLUSTER_SECRET", rand.Text()+rand.Text())
	p := newProject(t, "three-nodes.yaml")
	services := []string{"metaq-1", "metaq-2", "metaq-3"}
	nodes := p.up(services...)
	for _, c := range nodes {
		c.requirePortsOnLoopback()
	}
	metaq := func(args ...string) string {
		return onHost(t, append(args, "--server", "127.0.0.1:9877;127.0.0.1:9878")...)
	}
	require.Eventually(t, func() bool { return survivesAFailure(nodes[1].tryMetaq) }, patience, poll)
	metaq("topic", "create", "orders", "--queues", "1")
	metaq("message", "send", "--topic", "orders", "--body", "before", "--count", "3")
	require.Equal(t, map[string]int{"broker-a": 1, "broker-b": 1, "broker-c": 1}, messagesByShard(t, metaq("topic", "stats", "orders", "--output", "json")))
	p.compose("stop", "metaq-1")
	require.Equal(t, "0", nodes[0].inspect("{{.State.ExitCode}}"))
	metaq("message", "send", "--topic", "orders", "--body", "after", "--count", "3")
	require.Equal(t, map[string]int{"broker-a": 2, "broker-b": 2, "broker-c": 2}, messagesByShard(t, metaq("topic", "stats", "orders", "--output", "json")))

	nodes = p.up(services...)
	require.Eventually(t, func() bool { return survivesAFailure(nodes[0].tryMetaq) }, patience, poll)
	onHost(t, "message", "send", "--topic", "orders", "--body", "hello", "--count", "3")
	requireClientsInside(t, "metaq-cluster_default", "metaq-1", nodes)
	sendByKafka(t, "127.0.0.1:9092", "", requireLoopback(t))
	requireQueues(t, len(nodes))
	requireGRPC(t.Context(), t)
}

// survivesAFailure reports whether all three shards have all their replicas.
func survivesAFailure(metaq func(...string) (string, error)) bool {
	out, _ := metaq("cluster", "status", "--output", "json")
	var status struct{ Survives int }
	return json.Unmarshal([]byte(out), &status) == nil && status.Survives == 1 && strings.Contains(out, "broker-c")
}

func messagesByShard(t *testing.T, stats string) map[string]int {
	var queues []struct {
		Broker string
		Max    int
	}
	require.NoError(t, json.Unmarshal([]byte(stats), &queues), stats)
	counts := map[string]int{}
	for _, q := range queues {
		counts[q.Broker] += q.Max
	}
	return counts
}
