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
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The source demands a key of everybody. It offers TLS, which only the importer uses.
func TestImportFromApacheWithKeysAndTLS(t *testing.T) {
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

	moveIn(t, apache5, sourceLock{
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
	})
}
