//go:build apache

package cluster_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

func TestImportFromApacheWithKeysAndTLS(t *testing.T) {
	lock := newSourceLock(t)
	lock.switchOption = []string{"--allow-anonymous"} // the test reads MetaQ without a key
	moveIn(t, apache5, lock, mishaps{planned: true}).moveBack(brokerA, brokerB)
}

func TestImportFromApacheCopiesUsersAndOutlastsARestart(t *testing.T) {
	s, n := startSource(t, apache5, newSourceLock(t), brokerA), newNode(t)
	n.start("--set=require-authentication=true")
	n.awaitReady()
	var owner struct{ Password string }
	require.NoError(t, newAPIClient(t, "").call(t.Context(), n, "POST", "/access/init", object{"name": "owner"}, &owner))
	login := command(t.Context(), binary, "access", "login", "owner", "--server", n.address)
	login.Stdin = strings.NewReader(owner.Password)
	token, err := login.Output()
	require.NoError(t, err)
	tokenFile := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(tokenFile, token, 0o600))
	s.lock.importerOption = append(s.lock.importerOption, "--token-file", tokenFile)
	m := &move{t: t, source: s, via: n, api: newAPIClient(t, strings.TrimSpace(string(token))), begun: time.Now()}

	s.createTopics(1, "small", "closed")
	s.administer(protocol.ReqAuthCreateUser, "username", "shop", `{"username":"shop","password":"the-secret-of-shop","userType":"Normal"}`)
	s.administer(protocol.ReqAuthCreateAcl, "subject", "User:shop",
		`{"subject":"User:shop","policies":[{"entries":[{"resource":"Topic:small","actions":["Pub"],"decision":"Allow"}]}]}`)
	s.administer(protocol.ReqAuthCreateUser, "username", "gone", `{"username":"gone","password":"the-secret-of-gone","userType":"Normal"}`)
	m.sendSmall("first")
	denied := startProcess(t, "check", command(t.Context(), binary, append(m.arguments("check"), "--from-access-key", "nobody")...))
	m.requireEnd(denied, 1)
	require.Contains(t, denied.said(), "give an administrator's key")

	follow := m.start("follow")
	awaitSmall := func(want int) {
		eventually(t, func() error {
			follow.requireRunning()
			var contents struct{ Queues []struct{ Topic, End any } }
			err := m.api.call(t.Context(), n, "GET", "/imports/"+brokerA+"/queues", nil, &contents)
			if has := fmt.Sprint(contents.Queues); err == nil && !strings.Contains(has, fmt.Sprintf("{small %d}", want)) {
				err = fmt.Errorf("the copy has only %s", has)
			}
			return err
		})
	}
	awaitSmall(1)
	s.restartBrokers()
	m.sendSmall("second")
	awaitSmall(2)
	users := func() string {
		var list page[struct{ Name string }]
		require.NoError(t, m.api.call(t.Context(), n, "GET", "/users", nil, &list))
		return fmt.Sprint(list.Items)
	}
	require.Equal(t, "[{gone} {owner} {root} {shop}]", users())
	s.administer(protocol.ReqAuthDeleteUser, "username", "gone", "")
	m.requireEnd(m.startSwitch(brokerA), 0)
	m.requireEnd(follow, 0)
	require.Empty(t, m.verify(0))
	require.Equal(t, "[{owner} {root} {shop}]", users())

	shop, err := admin.Connect(t.Context(), n.address, admin.Options{Timeout: limit, AccessKey: "shop", SecretKey: "the-secret-of-shop"})
	require.NoError(t, err)
	defer shop.Close()
	route, err := shop.Route(t.Context(), "small")
	require.NoError(t, err)
	q := route.ReadQueues()[0]
	sent, err := shop.Send(t.Context(), q, admin.Outgoing{Body: []byte("third")})
	require.NoError(t, err)
	require.EqualValues(t, 2, sent[0].Offset)
	q.Topic = "closed"
	_, err = shop.Send(t.Context(), q, admin.Outgoing{Body: []byte("denied")})
	require.ErrorContains(t, err, "no permission")
}

// administer sends the first broker a request with the administrator's key.
func (s *source) administer(code int32, field, value, body string) {
	s.t.Helper()
	answer, err := s.call(10911, code, body, field, value)
	require.NoError(s.t, err)
	require.Zero(s.t, answer.Code, "%s", answer.Remark)
}

// call sends the broker at a port a request with names and values of fields.
func (s *source) call(port int, code int32, body string, fields ...string) (*protocol.Command, error) {
	conn, err := remoting.Dial(s.t.Context(), fmt.Sprint("127.0.0.1:", port), remoting.ClientOptions{Timeout: limit / 2})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	request := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: []byte(body)}
	for pair := range slices.Chunk(fields, 2) {
		request.Ext.Set(pair[0], pair[1])
	}
	(&protocol.Credentials{AccessKey: s.lock.key, SecretKey: s.lock.secret}).Sign(request)
	return conn.Call(s.t.Context(), request)
}

// restartBrokers stops them in order, and starts them with the same data.
func (s *source) restartBrokers() {
	s.stopBrokers()
	for i, b := range s.brokers {
		cmd := command(s.t.Context(), "java", b.cmd.Args[1:]...)
		cmd.Dir, cmd.Env = b.cmd.Dir, b.cmd.Env
		s.brokers[i] = startProcess(s.t, b.name, cmd)
	}
}

// newSourceLock makes a source demand a key of everybody. The source offers TLS, which only the importer uses.
func newSourceLock(t *testing.T) sourceLock {
	const user, password, auth = "root", "the-secret-of-root", "org.apache.rocketmq.auth"
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		return filepath.Join(dir, name)
	}
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "apache"}, NotAfter: time.Now().AddDate(0, 0, 1), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	certFile := write("cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	keyFile := write("key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))

	return sourceLock{
		key: user, secret: password,
		jvm: []string{"-Dtls.test.mode.enable=false", "-Dtls.server.certPath=" + certFile, "-Dtls.server.keyPath=" + keyFile},
		settings: []string{
			"authenticationEnabled=true", "authorizationEnabled=true",
			fmt.Sprintf(`initAuthenticationUser={"username":%q,"password":%q}`, user, password),
			fmt.Sprintf(`innerClientAuthenticationCredentials={"accessKey":%q,"secretKey":%q}`, user, password),
			"authenticationMetadataProvider=" + auth + ".authentication.provider.LocalAuthenticationMetadataProvider",
			"authorizationMetadataProvider=" + auth + ".authorization.provider.LocalAuthorizationMetadataProvider",
		},
		importerOption: []string{"--from-access-key", user, "--from-secret-file", write("secret", []byte(password)), "--from-tls-ca", certFile},
	}
}
