//go:build kafka

package kafka_test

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
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

const adminSecret, user, secret = "the-secret-of-the-admin", "shop", "the-secret-of-the-shop"

// certificate returns the files of a self-signed certificate for the loopback address.
func certificate(t *testing.T) (certFile, keyFile string) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "metaq"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 0, 1),
	}
	write := func(kind string, data []byte) string {
		return writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: data})))
	}
	return write("CERTIFICATE", must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))), write("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key)))
}

// signIn returns a client's settings for SASL.
func signIn(k kind, protocol, mechanism, password, certFile string) []string {
	settings := []string{"security.protocol=" + protocol, "sasl.mechanism=" + mechanism}
	if k.name != newJava.name {
		return append(settings, "sasl.username="+user, "sasl.password="+password, "ssl.ca.location="+certFile)
	}
	module := "scram.ScramLoginModule"
	if mechanism == "PLAIN" {
		module = "plain.PlainLoginModule"
	}
	return append(settings, "ssl.truststore.type=PEM", "ssl.truststore.location="+certFile,
		fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.%s required username=%q password=%q;", module, user, password))
}

func TestSecurity(t *testing.T) {
	certFile, keyFile := certificate(t)
	server := startMetaQ(t, 1, []string{fmt.Sprintf(`METAQ_INITIAL_USER={"username":"admin","password":%q}`, adminSecret)},
		"--require-authentication", "--set=tls-cert-file="+certFile, "--set=tls-key-file="+keyFile)
	asAdmin := func(t *testing.T, args ...string) {
		cmd := localcluster.Command(t.Context(), os.Getenv("METAQ_BIN"), append(args, "--server", server.nodes[0].Ready.Addresses["nameserver"])...)
		cmd.Env, cmd.Stdin = append(cmd.Env, "METAQ_ACCESS_KEY=admin", "METAQ_SECRET_KEY="+adminSecret), strings.NewReader(secret)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	asAdmin(t, "access", "user", "add", user, "--role", "service", "--pub", "shop-*", "--sub", "shop-*", "--group", "shop-*")
	asAdmin(t, "access", "key", "create", user, "--secret-stdin")
	asAdmin(t, "topic", "create", "foreign")

	// After version 0 of the handshake, the only one of kafka-python 2.0, a wrong secret just ends the connection.
	// kafka-python 3 drops the refusal if it reads the end of the connection at the same time.
	clients := []struct {
		name                      string
		kind                      kind
		settings                  []string
		wrongSecret, missingRight string // patterns of errors
	}{
		{newJava.name, newJava, nil, "SaslAuthenticationException", "AuthorizationException"},
		{librdkafka.name, librdkafka, nil, "_AUTHENTICATION", "AUTHORIZATION_FAILED"},
		{saramaKind.name, saramaKind, nil, "SASL Authentication failed", "not authorized"},
		{saramaKind.name + "-handshake-0", saramaKind, []string{firstHandshake}, "EOF$", "not authorized"},
		{newPython.name, newPython, nil, "SaslAuthenticationFailedError|socket disconnected", "AuthorizationFailedError"},
		{oldPython.name, oldPython, nil, "NoBrokersAvailable", "AuthorizationFailedError"},
	}
	for _, tested := range clients {
		k := tested.kind
		c := k.start(t, server)
		run := func(name string, settings []string, scenario func(*scene)) {
			t.Run(tested.name+"/"+name, func(t *testing.T) {
				s := newScene(t, server, k, c)
				s.topic, s.partitions, s.settings = "shop-"+strings.ReplaceAll(s.topic, ".", "-"), 1, slices.Concat(settings, tested.settings)
				asAdmin(t, "topic", "create", s.topic, "--queues", "1")
				scenario(s)
			})
		}
		for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
			for _, protocol := range []string{"SASL_PLAINTEXT", "SASL_SSL"} {
				run(mechanism+"/"+protocol, signIn(k, protocol, mechanism, secret, certFile), func(s *scene) {
					want := s.numbered(0, wave)
					s.produce(want)
					s.settings = append(s.settings, "group.id="+s.topic)
					s.requireSame(want, untimed(s.read([]int64{wave})), true)
				})
			}
			run(mechanism+"/wrong", signIn(k, "SASL_SSL", mechanism, "wrong", certFile), func(s *scene) {
				s.requireRefusal(tested.wrongSecret, "produce", nil, texts(s.numbered(0, 1))...)
			})
		}
		unauthorized := func(s *scene) {
			if k.name == oldPython.name { // its producer ignores any error in the metadata of its only topic, and times out
				s.requireRefusal(tested.missingRight, "create", nil, "1")
				return
			}
			s.requireRefusal(tested.missingRight, "produce", nil, texts(s.numbered(0, 1))...)
		}
		run("anonymous", nil, unauthorized)
		run("foreign", signIn(k, "SASL_SSL", "PLAIN", secret, certFile), func(s *scene) {
			s.topic = "foreign"
			unauthorized(s)
		})
	}
}

// requireRefusal expects an error that matches a pattern. The patterns exclude timeouts, so the client has not just given up.
func (s *scene) requireRefusal(pattern, verb string, settings []string, args ...string) {
	s.Helper()
	_, err := s.try(verb, settings, args...)
	require.Error(s, err)
	s.Log(err)
	require.Regexp(s, pattern, err.Error())
}

func TestShareGroupsAreRefused(t *testing.T) {
	server := startMetaQ(t, 1, nil)
	for _, k := range []kind{newJava, librdkafka} {
		t.Run(k.name, func(t *testing.T) {
			s := newScene(t, server, k, k.start(t, server))
			s.prepare(1)
			s.requireRefusal("(?i)unsupported|not support|does not have", "share", []string{"group.id=shared"}, "1")
		})
	}
}
