//go:build deploy

package deploy

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/stomptest"
)

const adminKeys = "METAQ_ACCESS_KEY=admin METAQ_SECRET_KEY=the-first-secret"

// TestBalancers runs the manual's configurations. Clients have no route to the nodes, as outside a private network.
func TestBalancers(t *testing.T) {
	for program, file := range map[string]string{"haproxy": "haproxy.cfg", "nginx": "nginx.conf"} {
		t.Run(program, func(t *testing.T) {
			i, n := loadImage(t), newNetwork(t, "options ndots:0\n")
			balancer := n.attach(outsideDomain)
			nodes := startNodesBehind(t, i, n, balancer)
			startBalancer(t, balancer, program, file, nodes)
			newClient := func(name, keys string) *container {
				c := i.newContainer(t, n, name)
				c.env = append(strings.Fields(keys), "METAQ_SERVER="+outsideDomain+":9876")
				for _, node := range nodes {
					ip(t, "-n %s route add unreachable %s", c.host.namespace, node.host.address)
				}
				return c
			}
			const appKeys = "METAQ_ACCESS_KEY=app METAQ_SECRET_KEY=the-second-secret"
			admin, allowed, stranger := newClient("admin", adminKeys), newClient("allowed", appKeys), newClient("stranger", appKeys)
			admin.metaq("topic", "create", "orders", "--queues", "1")
			admin.mount("/plain_acl.yml", "accounts: [{accessKey: app, secretKey: the-second-secret}]", 0o644)
			admin.metaq("access", "import", "/plain_acl.yml", "--allow-plain-secrets")
			admin.metaq("access", "rule", "set", "app", "Topic:orders", "--actions", "pub", "--from", allowed.host.address)

			send := []string{"message", "send", "--topic", "orders", "--body", "hello", "--count", "3"}
			require.Eventually(t, func() bool { _, err := allowed.tryMetaq(send...); return err == nil }, patience, poll) // until all nodes know the key
			_, err := stranger.tryMetaq(send...)
			require.ErrorContains(t, err, stranger.host.address)
			require.Len(t, messagesByShard(t, admin.metaq("topic", "stats", "orders", "--output", "json")), 3)

			// Each side is told addresses of its own, at which the leader takes a record.
			sendByKafka(t, balancer.address+":9092", "the-first-secret", func(host string) string {
				require.Equal(t, outsideDomain, host)
				return balancer.address
			})
			sendByKafka(t, nodes[0].host.address+":9092", "the-first-secret", insideAddress(t, nodes))
			nodes[1].env = append(nodes[1].env, strings.Fields(adminKeys)...)
			nodes[1].metaq("message", "send", "--topic", "orders", "--body", "inside", "--count", "3")

			requireQueuesBehind(t, balancer)

			// The test's own address is neither allowed nor trusted, whatever it claims.
			for _, address := range []string{balancer.address, nodes[0].host.address} {
				request, err := http.NewRequest(http.MethodPost, "http://"+address+":8080/api/v1/topics/orders/messages", strings.NewReader(`{"body": "forged"}`))
				require.NoError(t, err)
				request.SetBasicAuth("app", "the-second-secret")
				request.Header.Set("X-Forwarded-For", allowed.host.address)
				response, err := http.DefaultClient.Do(request)
				require.NoError(t, err)
				body, _ := io.ReadAll(response.Body)
				require.NoError(t, response.Body.Close())
				require.Equal(t, http.StatusForbidden, response.StatusCode, "%s: %s", address, body)
				require.Contains(t, string(body), gateway)
			}
			conn, err := net.Dial("tcp", nodes[0].host.address+":8080")
			require.NoError(t, err)
			_, err = fmt.Fprintf(conn, "PROXY TCP4 %s %s 1 8080\r\nGET /healthz HTTP/1.0\r\n\r\n", allowed.host.address, nodes[0].host.address)
			require.NoError(t, err)
			answer, _ := io.ReadAll(conn) // it may be reset
			require.Empty(t, answer)
			require.Eventually(t, func() bool {
				log, _ := os.ReadFile(nodes[0].root + ".log")
				return strings.Contains(string(log), "not in the setting trusted-proxies")
			}, patience, poll)
		})
	}
}

// requireQueuesBehind sends by STOMP and receives by AMQP through the balancer. A refusal names the client's address, not the balancer's.
func requireQueuesBehind(t *testing.T, balancer host) {
	sendAs := func(user, secret string) error {
		raw, err := net.Dial("tcp", balancer.address+":61613")
		require.NoError(t, err)
		defer raw.Close()
		sender := stomptest.NewConn(raw)
		_, err = sender.Connect("login", user, "passcode", secret)
		require.NoError(t, err)
		return sender.Call(frame.Send, "hello", "destination", "/queue/tasks")
	}
	require.NoError(t, sendAs("admin", "the-first-secret"))
	require.ErrorContains(t, sendAs("app", "the-second-secret"), gateway)

	receiver, err := amqptest.Dial(balancer.address+":5672", amqptest.Options{User: "admin", Secret: "the-first-secret"})
	require.NoError(t, err)
	defer receiver.Close()
	require.NoError(t, receiver.Send(1, &wire.BasicGet{Queue: "tasks", NoAck: true}))
	_, m, err := amqptest.Await[*wire.BasicGetOK](receiver, 1)
	require.NoError(t, err)
	require.Equal(t, "hello", string(m.Body))
}

func startNodesBehind(t *testing.T, i *image, n *network, balancer host) (nodes []*container) {
	for number, name := range []string{"node-a", "node-b", "node-c"} {
		c := i.newContainer(t, n, name, name)
		c.env = []string{
			"METAQ_JOIN=node-a:10911,node-b:10911,node-c:10911", "METAQ_CLUSTER_SECRET=" + strings.Repeat("0123456789abcdef", 4),
			"METAQ_REQUIRE_AUTHENTICATION=true", `METAQ_INITIAL_USER={"username":"admin","password":"the-first-secret"}`,
			"METAQ_SEGMENT_BYTES=16MiB", "METAQ_DISK_STOP_USE=100", "METAQ_DISK_MAX_USE=99",
			"METAQ_TRUSTED_PROXIES=" + balancer.address, "METAQ_HTTP_HOSTS=" + outsideDomain,
			"METAQ_KAFKA_PORT=9092", "METAQ_AMQP_PORT=5672", "METAQ_STOMP_PORT=61613", "METAQ_EXTERNAL_PORTS=nameserver=19876,kafka=19092",
			fmt.Sprintf("METAQ_ADVERTISE=broker=%s:%d,kafka=%[1]s:%[3]d", outsideDomain, 20911+2000*number, 29092+number),
		}
		nodes = append(nodes, c)
	}
	for _, c := range nodes {
		c.start()
	}
	require.Eventually(t, func() bool { return survivesAFailure(nodes[0].tryMetaq) }, patience, poll)
	return nodes
}

// startBalancer replaces only what the manual tells the reader to replace.
func startBalancer(t *testing.T, h host, program, file string, nodes []*container) {
	text, err := os.ReadFile("../../deploy/balancers/" + file)
	require.NoError(t, err)
	certificate, config := filepath.Join(t.TempDir(), "metaq.pem"), filepath.Join(t.TempDir(), file)
	require.NoError(t, os.WriteFile(certificate, output(t, "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=mq", "-keyout", "-"), 0o600))
	replacements := []string{"/etc/ssl/metaq.pem", certificate}
	for _, node := range nodes {
		replacements = append(replacements, node.name, node.host.address)
	}
	require.NoError(t, os.WriteFile(config, []byte(strings.NewReplacer(replacements...).Replace(string(text))), 0o600))
	args := map[string][]string{"haproxy": {"-n", "1000", "-f", config}, "nginx": {"-e", "stderr", "-c", config, "-g", "daemon off;"}}
	cmd := exec.Command(program, args[program]...)
	cmd.Stderr = os.Stderr
	require.NoError(t, h.start(cmd, program))
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	require.Eventually(t, func() bool {
		conn, err := net.Dial("tcp", h.address+":9876")
		return err == nil && conn.Close() == nil
	}, patience, poll)
}
