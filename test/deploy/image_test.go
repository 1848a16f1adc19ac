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
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestImageRunsLockedDown(t *testing.T) {
	usePodman(t)
	const limit = 512 << 20
	flags := []string{
		"--read-only", "--read-only-tmpfs=false", "--cap-drop", "all", "--security-opt", "no-new-privileges", "--volume", "data:/data", "--memory", strconv.Itoa(limit),
		"--env", "METAQ_ALLOW_ANONYMOUS=true", "--env", "METAQ_ADVERTISE=127.0.0.1", "--env", "METAQ_TLS_SELF_SIGNED=true",
		"--env", "METAQ_KAFKA_PORT=9092", "--env", "METAQ_AMQP_PORT=5672", "--env", "METAQ_STOMP_PORT=61613",
	}
	for _, port := range []string{"9876", "10911", "8080", "8081", "9092", "5672", "61613"} {
		flags = append(flags, "--publish", "127.0.0.1:"+port+":"+port)
	}
	c := runImage(t, flags...)
	process := "/proc/" + c.inspect("{{.State.Pid}}")
	require.Regexp(t, `(?m)^Uid:(\s65532){4}$`, string(output(t, "cat", process+"/status")))
	require.Regexp(t, `(?m)^\S+ / \S+ ro,`, string(output(t, "cat", process+"/mounts")))
	require.InDelta(t, 0.6*limit, metric(t, "go_gc_gomemlimit_bytes"), 1)
	require.InDelta(t, 0.2*limit, metric(t, "metaq_request_memory_limit_bytes"), 1)
	requireEveryProtocol(t)

	podman(t, "rm", "--force", "--time", "0", c.id) // a kill; only the volume stays
	c = runImage(t, flags...)
	requireKeptMessage(t)
	podman(t, "stop", "--time", "120", c.id)
	require.Equal(t, "0", c.inspect("{{.State.ExitCode}}"))
	require.NotContains(t, podman(t, "logs", c.id), "read-only file system")
}

func TestImageIsUnhealthyWithoutAServer(t *testing.T) {
	usePodman(t)
	out, err := exec.Command("podman", "run", "--rm", "--network", "none", imageTag(t), "health").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "connection refused")
}

func metric(t *testing.T, name string) float64 {
	_, rest, found := strings.Cut(string(request(t, http.MethodGet, "/metrics", "")), "\n"+name+" ")
	require.True(t, found, name)
	value, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
	require.NoError(t, err)
	return value
}

func TestImageSendsAnAlarmOverHTTPS(t *testing.T) {
	usePodman(t)
	url, authority, received := startReceiver(t)
	flags := []string{"--network", "host", "--volume", "data:/data", "--env", "METAQ_ALLOW_ANONYMOUS=true", "--env", "METAQ_ALARM_ALLOW=127.0.0.1"}
	c := runImage(t, flags...)
	require.Greater(t, strings.Count(podman(t, "cp", c.id+":/etc/ssl/certs/ca-certificates.crt", "-"), "BEGIN CERTIFICATE"), 100)
	podman(t, "exec", c.id, "metaq", "alarm", "receiver", "set", "ops", "webhook", url)
	out, err := c.tryMetaq("alarm", "test", "ops")
	require.Error(t, err)
	require.Contains(t, out+err.Error(), "unknown authority")

	podman(t, "rm", "--force", c.id)
	file := filepath.Join(t.TempDir(), "company.pem")
	require.NoError(t, os.WriteFile(file, []byte(authority), 0o644))
	c = runImage(t, append(flags, "--volume", file+":/etc/ssl/certs/company.pem:ro")...)
	podman(t, "exec", c.id, "metaq", "alarm", "test", "ops")
	require.True(t, json.Valid(<-received))
}

// startReceiver serves HTTPS on loopback, with a certificate of its own authority.
func startReceiver(t *testing.T) (url, authority string, bodies <-chan []byte) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true}
	template.Subject.CommonName = "receiver"
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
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
