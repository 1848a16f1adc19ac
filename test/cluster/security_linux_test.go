package cluster_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

const (
	service, firstSecret, secondSecret = "shop", "the first secret of the shop", "the second secret of the shop"

	enforceNodeTLS = "--set=cluster-tls-mode=enforcing"
)

// security switches TLS and authentication on in a cluster under load. The clients of the load sign from the start.
type security struct {
	g                    group
	certFile, secretFile string
	roots                *x509.CertPool
	renewed              []byte // the next content of certFile
}

func newSecurity(g group) *security {
	s := &security{g: g, certFile: g[0].path("server.pem"), secretFile: g[0].path("secret"), roots: x509.NewCertPool()}
	s.replace(s.certFile, s.issue("first"))
	s.replace(s.secretFile, []byte(firstSecret))
	s.renewed = s.issue("renewed")
	return s
}

// issue returns a certificate for all nodes and its key, and has the clients trust it.
func (s *security) issue(name string) []byte {
	t := s.g[0].t
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().AddDate(1, 0, 0)}
	for _, n := range s.g {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(n.host()))
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	text := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	require.True(t, s.roots.AppendCertsFromPEM(text))
	return text
}

func (s *security) replace(file string, content []byte) {
	require.NoError(s.g[0].t, os.WriteFile(file+".new", content, 0o600))
	require.NoError(s.g[0].t, os.Rename(file+".new", file))
}

func (s *security) certificateFlags() []string {
	return []string{"--set=tls-cert-file=" + s.certFile, "--set=tls-key-file=" + s.certFile}
}

func (s *security) javaEnvironment() []string {
	return []string{"INTEROP_ACCESS_KEY=" + service, "INTEROP_SECRET_FILE=" + s.secretFile}
}

// switchOn takes an upgraded cluster through observe to true, replaces the certificate and the key, and restarts a leader. No sender
// may be refused. Afterwards authentication is off again, for the checks without a login.
func (s *security) switchOn(l *load, api *apiClient, flags []string) {
	g, t := s.g, l.t
	call := func(method, path string, in, out any) {
		t.Helper()
		eventually(t, func() error { return api.call(t.Context(), g[1], method, path, in, out) })
		l.awaitProgress()
	}
	requireNoDenials := func() {
		t.Helper()
		var denials page[object]
		call(http.MethodGet, "/access/denials", nil, &denials)
		require.Empty(t, denials.Items)
	}
	var first struct{ ID string }
	call(http.MethodPost, "/services", object{"name": service, "secret": firstSecret, "rules": []object{
		{"resource": "Topic:" + topic, "actions": []string{"Pub", "Sub"}},
		{"resource": "Group:readers", "actions": []string{"Sub"}},
		{"resource": "Group:java-readers", "actions": []string{"Sub"}},
	}}, &first)
	encrypted, err := client.New(g.addresses(), client.WithLogger(nil), client.WithCredentials(service, firstSecret), client.WithTLS(&tls.Config{RootCAs: s.roots}))
	require.NoError(t, err)
	t.Cleanup(func() { l.running.Wait(); encrypted.Shutdown(t.Context()) })
	l.startSender(encrypted, goTLS, client.Retries(1000), client.Pick(func(*client.Message, []client.Queue) int { return 0 }))

	call(http.MethodPut, "/access/mode", object{"mode": "observe"}, nil)
	requireNoDenials()
	call(http.MethodPut, "/access/mode", object{"mode": "true"}, nil)
	s.replaceCertificate()

	call(http.MethodPost, "/users/"+service+"/keys", object{"secret": secondSecret}, nil)
	l.client.SetCredentials(service, secondSecret)
	encrypted.SetCredentials(service, secondSecret)
	s.replace(s.secretFile, []byte(secondSecret))
	for range 3 { // 30 sends take longer than the 100 ms after which the Java client reads the file again
		l.awaitProgress()
	}
	requireNoDenials()
	call(http.MethodDelete, "/users/"+service+"/keys/"+first.ID, nil, nil)

	l.settle(g)
	leader := g[0] // of at least one shard. g[2] enforces TLS already, so all links have it then.
	leader.stop()
	l.awaitProgress()
	leader.start(append(flags, enforceNodeTLS)...)
	g.awaitBalance()
	leader.awaitStatus("encrypted", func(s health.Status) bool {
		return !slices.ContainsFunc(s.Nodes, func(n health.NodeStatus) bool { return !n.Encrypted })
	})
	l.awaitProgress()
	s.requireAnswer(protocol.RespNoPermission, protocol.Credentials{})
	s.requireAnswer(protocol.RespNoPermission, protocol.Credentials{AccessKey: service, SecretKey: firstSecret})
	s.requireAnswer(protocol.RespSuccess, protocol.Credentials{AccessKey: service, SecretKey: secondSecret})
	for sender := range l.acks() {
		for _, failure := range l.errorsOf(sender) {
			require.NotRegexp(t, "NO_PERMISSION|CODE: 16|credentials|access key", failure, sender)
		}
	}
	call(http.MethodPut, "/access/mode", object{"mode": "false"}, nil)
}

// replaceCertificate returns when each node presents the renewed certificate.
func (s *security) replaceCertificate() {
	s.replace(s.certFile, s.renewed)
	for _, n := range s.g {
		eventually(n.t, func() error {
			c, err := tls.Dial("tcp", n.address, &tls.Config{RootCAs: s.roots})
			if err != nil {
				return err
			}
			defer c.Close()
			if name := c.ConnectionState().PeerCertificates[0].Subject.CommonName; name != "renewed" {
				return fmt.Errorf("%s presents the %s certificate", n.address, name)
			}
			return nil
		})
	}
}

// requireAnswer requires a code from each node for a request that the service's rules allow.
func (s *security) requireAnswer(code int32, credentials protocol.Credentials) {
	request := &protocol.Command{Code: protocol.ReqGetMaxOffset}
	request.Ext.Set("topic", topic)
	request.Ext.Set("queueId", "0")
	credentials.Sign(request)
	for _, n := range s.g {
		c, err := remoting.Dial(n.t.Context(), n.address, remoting.ClientOptions{Timeout: limit})
		require.NoError(n.t, err)
		answer, err := c.Call(n.t.Context(), request)
		c.Close()
		require.NoError(n.t, err)
		require.Equal(n.t, code, answer.Code, answer.Remark)
	}
}
