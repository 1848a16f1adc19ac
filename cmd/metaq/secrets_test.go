package main

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/tools/doctor"
)

func TestDoctorNamesSecretsThatOthersCanRead(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	t.Setenv(cli.LoginFileVariable, path("logins"))
	files := map[string]string{
		"secret": strings.Repeat("s", 32), "key": "k", "logins": "{}", "plain.yaml": "max-pull-messages: 32",
		"broker.conf": `initAuthenticationUser={"username":"root","password":"a long enough secret"}`,
	}
	for _, part := range []string{"log", "views"} {
		require.NoError(t, os.MkdirAll(path("data/broker-a/"+part), 0o700))
	}
	for name, content := range files {
		require.NoError(t, os.WriteFile(path(name), []byte(content), 0o600))
	}
	exposed := func(mode os.FileMode) map[string]string {
		for name := range files {
			require.NoError(t, os.Chmod(path(name), mode))
		}
		require.NoError(t, os.Chmod(path("data"), mode|0o100|mode>>2&0o011))
		require.NoError(t, os.Chmod(path("data/broker-a"), mode|0o100))
		_, found := diagnose(t, path("data"), "--config", path("broker.conf"), "--config", path("plain.yaml"), "--cluster-secret-file", path("secret"),
			"--set", "tls-key-file="+path("key"), "--set", "tls-cert-file="+path("plain.yaml"))
		require.Equal(t, doctor.OK, found["configuration settings"].State, found)
		advice := map[string]string{}
		for _, f := range found {
			if f.Area == "secrets" && f.State == doctor.Warn {
				advice[f.Check] = strings.Replace(f.Do, dir+"/", "", 1)
			}
		}
		return advice
	}
	require.Empty(t, exposed(0o600))
	if runtime.GOOS != "windows" {
		require.Equal(t, map[string]string{"login file": "chmod go-rwx logins"}, exposed(0o640))
		require.Equal(t, map[string]string{
			"login file": "chmod go-rwx logins", "cluster-secret-file": "chmod o-rwx secret", "tls-key-file": "chmod o-rwx key",
			"file with a secret": "chmod o-rwx broker.conf", "data folder": "chmod o-rwx data/broker-a",
		}, exposed(0o644))
	}
}

func TestVeryShortSecretsGetAWarning(t *testing.T) {
	_, found := diagnose(t, t.TempDir(), "--set", "cluster-secret=0123456789abcdef", "--set", `initial-user={"username":"root","password":"short"}`)
	require.Contains(t, found["secrets cluster secret"].Found, "fewer than 24 bytes")
	require.Contains(t, found["configuration configuration"].Found, "initial-user: the secret of the key has fewer than 12 bytes")

	l := startLive(t)
	root := l.asAdministrator() + " -s " + l.server
	require.Contains(t, succeeds(t, "12345678901", "access user add shop --role service --secret-stdin"+root), "warning: the secret of the key has fewer")
	require.NotContains(t, succeeds(t, "123456789012", "access key create shop --secret-stdin"+root), "warning")
	require.Contains(t, succeeds(t, "", "access import "+aclSample+root), "warning: shoporders: the secret of the key has fewer")
}
