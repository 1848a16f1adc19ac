package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/metaqtest"
)

func TestReceiverSecretIsReadAsText(t *testing.T) {
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		signature := hmac.New(sha256.New, []byte("hush"))
		io.Copy(signature, r.Body)
		if r.Header.Get("X-MetaQ-Signature") != "sha256="+hex.EncodeToString(signature.Sum(nil)) {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer hook.Close()
	server, file := "--server="+metaqtest.Start(t, metaqtest.Setting("alarm-allow", hook.Listener.Addr().String())).Addr(), filepath.Join(t.TempDir(), "secret")
	set := func(name, content string) (code int, stderr string) {
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		code, _, stderr = metaq("alarm", "receiver", "set", "ops", "webhook", hook.URL, "--secret-file", name, server)
		return code, stderr
	}
	for _, c := range [][3]string{{file, "", "is empty"}, {file, " \r\n", "is empty"}, {file, "a\nb\n", "has several"}, {"", "hush", "no such file"}} {
		code, stderr := set(c[0], c[1])
		require.NotEqual(t, exitDone, code)
		require.Contains(t, stderr, c[2])
	}
	for _, content := range []string{"hush", "\ufeffhush\r\n", "\xff\xfeh\x00u\x00s\x00h\x00\r\x00\n\x00"} {
		code, stderr := set(file, content)
		require.Equal(t, exitDone, code, stderr)
		code, _, stderr = metaq("alarm", "test", "ops", server)
		require.Equal(t, exitDone, code, stderr)
	}
	_, stdout, _ := metaq("alarm", "receiver", "list", server)
	require.Regexp(t, `HAS SECRET\s+ops .* true\s*$`, stdout)
}

func TestMailSettingsDecideWhichCertificateCounts(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	authority := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certified.Certificate().Raw}), 0o600))
	relay, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: certified.TLS.Certificates})
	require.NoError(t, err)
	defer relay.Close()
	go func() {
		for conn, err := relay.Accept(); err == nil; conn, err = relay.Accept() {
			io.WriteString(conn, "421 the handshake has succeeded\r\n")
			conn.Close()
		}
	}()
	for _, c := range [][3]string{
		{"alarm-mail-ca-file", "", "into alarm-mail-ca-file"}, {"alarm-mail-ca-file", authority, "has succeeded"}, {"alarm-mail-verify", "false", "has succeeded"},
	} {
		server := "--server=" + metaqtest.Start(t, metaqtest.Setting("alarm-mail-server", "smtps://"+relay.Addr().String()), metaqtest.Setting(c[0], c[1])).Addr()
		code, _, stderr := metaq("alarm", "receiver", "set", "ops", "email", "ops@mq.test", server)
		require.Equal(t, exitDone, code, stderr)
		_, _, stderr = metaq("alarm", "test", "ops", server)
		require.Contains(t, stderr, c[2])
	}
}
