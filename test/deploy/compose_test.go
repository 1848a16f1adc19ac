//go:build deploy

package deploy

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// compose makes the containers of a Compose file, in the order of their names, and publishes their ports.
func compose(t *testing.T, file string) (*image, []*container) {
	var project struct {
		Services map[string]struct {
			Image               string
			Command, Entrypoint []string
			Environment         map[string]string
			Volumes             []struct{ Target string }
			Ports               []struct {
				Host      string `json:"host_ip"`
				Published string
				Target    int
			}
		}
	}
	require.NoError(t, json.Unmarshal(output(t, "docker-compose", "-f", "../../deploy/compose/"+file, "config", "--format", "json"), &project))
	i, n := loadImage(t), newNetwork(t, "options ndots:0\n")
	var containers []*container
	for _, name := range slices.Sorted(maps.Keys(project.Services)) {
		service := project.Services[name]
		require.Contains(t, i.tags, service.Image)
		require.Empty(t, slices.Concat(service.Command, service.Entrypoint))
		require.Contains(t, i.config.Env, "METAQ_DATA="+service.Volumes[0].Target)
		c := i.newContainer(t, n, name, name)
		for variable, value := range service.Environment {
			c.env = append(c.env, variable+"="+value)
		}
		for _, port := range service.Ports {
			require.Equal(t, "127.0.0.1", port.Host, "anonymous clients are allowed")
			forward(t, port.Host+":"+port.Published, fmt.Sprint(c.host.address, ":", port.Target))
		}
		containers = append(containers, c)
	}
	return i, containers
}

// onHost runs the image's program outside of any container.
func (i *image) onHost(t *testing.T, args ...string) string {
	t.Helper()
	return string(output(t, filepath.Join(i.root, i.config.Entrypoint[0]), args...))
}

func TestComposeOneNode(t *testing.T) {
	i, containers := compose(t, "one-node.yaml")
	c := containers[0]
	require.False(t, c.healthy())
	c.start()
	require.Eventually(t, c.healthy, patience, poll)
	i.onHost(t, "message", "send", "--topic", "Greetings", "--body", "hello")
	requireBothSides(t, i, containers)
	requireQueues(t, 1)
	require.NoError(t, c.signal(syscall.SIGTERM))
	c.start()
	require.Eventually(t, c.healthy, patience, poll)
	require.Contains(t, i.onHost(t, "message", "get", "--topic", "Greetings"), "hello")
	require.Contains(t, c.metaq("alarm", "list", "--server", "metaq:8080", "--output", "json"), "[", "the API answers under the service's name")
}

func TestAnAlarmReachesAReceiverOverHTTPS(t *testing.T) {
	_, containers := compose(t, "one-node.yaml")
	c := containers[0]
	roots, err := os.ReadFile(c.root + "/etc/ssl/certs/ca-certificates.crt")
	require.NoError(t, err)
	require.Greater(t, strings.Count(string(roots), "BEGIN CERTIFICATE"), 100)
	url, authority, received := startReceiver(t)

	c.env = append(c.env, "METAQ_ALARM_ALLOW="+gateway)
	c.start()
	require.Eventually(t, c.healthy, patience, poll)
	c.metaq("alarm", "receiver", "set", "ops", "webhook", url)
	out, err := c.tryMetaq("alarm", "test", "ops")
	require.Error(t, err)
	require.Contains(t, out+err.Error(), "unknown authority")

	require.NoError(t, c.signal(syscall.SIGTERM))
	c.mount("/etc/ssl/certs/company.pem", authority, 0o644)
	c.start()
	require.Eventually(t, c.healthy, patience, poll)
	c.metaq("alarm", "test", "ops")
	require.True(t, json.Valid(<-received))
	require.NotEmpty(t, c.metaq("access", "init"), "the manual's way to a first user")
}

// startReceiver serves HTTPS on the bridge, with a certificate of its own authority.
func startReceiver(t *testing.T) (url, authority string, bodies <-chan []byte) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.ParseIP(gateway)}, IsCA: true, BasicConstraintsValid: true}
	template.Subject.CommonName = "receiver"
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	listener, err := net.Listen("tcp", gateway+":0")
	require.NoError(t, err)
	received := make(chan []byte, 100)
	server := &httptest.Server{
		Listener: listener, TLS: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}},
		Config: &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			received <- body
		})},
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), received
}

func TestComposeThreeNodes(t *testing.T) {
	t.Setenv("METAQ_CLUSTER_SECRET", rand.Text()+rand.Text())
	i, nodes := compose(t, "three-nodes.yaml")
	for _, c := range nodes {
		c.start()
	}
	for _, c := range nodes {
		require.Eventually(t, c.healthy, patience, poll)
	}
	metaq := func(args ...string) string {
		return i.onHost(t, append(args, "--server", "127.0.0.1:9877;127.0.0.1:9878")...)
	}
	require.Eventually(t, func() bool { return survivesAFailure(nodes[1]) }, patience, poll)
	metaq("topic", "create", "orders", "--queues", "1")
	metaq("message", "send", "--topic", "orders", "--body", "before", "--count", "3")
	require.Equal(t, map[string]int{"broker-a": 1, "broker-b": 1, "broker-c": 1}, messagesByShard(t, metaq("topic", "stats", "orders", "--output", "json")))
	require.NoError(t, nodes[0].signal(syscall.SIGTERM))
	metaq("message", "send", "--topic", "orders", "--body", "after", "--count", "3")
	require.Equal(t, map[string]int{"broker-a": 2, "broker-b": 2, "broker-c": 2}, messagesByShard(t, metaq("topic", "stats", "orders", "--output", "json")))
	nodes[0].start()
	require.Eventually(t, func() bool { return survivesAFailure(nodes[0]) }, patience, poll)
	requireBothSides(t, i, nodes)
	requireQueues(t, len(nodes))
}

// survivesAFailure reports whether all three shards have all their replicas.
func survivesAFailure(c *container, flags ...string) bool {
	out, _ := c.tryMetaq(append([]string{"cluster", "status", "--output", "json"}, flags...)...)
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
