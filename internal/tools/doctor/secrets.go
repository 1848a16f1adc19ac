package doctor

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"

	"github.com/metaqio/metaq/internal/base/weaksecret"
	"github.com/metaqio/metaq/internal/daemon"
)

// The permissions that expose a file. A server's files may be open to its group, as they are in the package and the Helm chart.
const (
	readByAll    fs.FileMode = 0o004
	enteredByAll fs.FileMode = 0o001
	openToOther  fs.FileMode = 0o077 // commands refuse such a login file
)

// checkSecrets looks for secrets that other users can read, and for a cluster secret that is too short.
func checkSecrets(f *findings, s daemon.Settings, configFiles []string, loginFile string) {
	checkPrivate(f, "cluster-secret-file", s.ClusterSecretFile, readByAll)
	checkPrivate(f, "tls-key-file", s.TLSKeyFile, readByAll)
	checkPrivate(f, "oidc-client-secret-file", s.OIDCClientSecretFile, readByAll)
	checkPrivate(f, "alarm-mail-password-file", s.AlarmMailPasswordFile, readByAll)
	for _, file := range configFiles {
		checkPrivate(f, "file with a secret", file, readByAll)
	}
	checkPrivate(f, "login file", loginFile, openToOther)
	if info, err := os.Stat(s.Data); err == nil && info.Mode()&enteredByAll != 0 {
		for _, shard := range daemon.ShardFolders(s.Data) {
			checkPrivate(f, "data folder", shard, readByAll|enteredByAll)
		}
	}

	if secret, err := daemon.ReadSecret(s.ClusterSecretFile, s.ClusterSecret); err != nil {
		f.add(Warn, "cluster secret", err.Error(), "")
	} else if warning := weaksecret.OfCluster(secret); warning != "" {
		f.add(Warn, "cluster secret", warning, "")
	}
}

// checkPrivate warns of a file or folder whose mode has one of some permissions. Modes on Windows do not say who has access.
func checkPrivate(f *findings, check, path string, exposing fs.FileMode) {
	info, err := os.Stat(path)
	if err != nil || runtime.GOOS == "windows" || !info.Mode().IsRegular() && !info.IsDir() || info.Mode()&exposing == 0 {
		return
	}
	whom := "o"
	if exposing == openToOther {
		whom = "go"
	}
	f.add(Warn, check, fmt.Sprintf("other users have access to %s (mode %04o)", path, info.Mode().Perm()), fmt.Sprintf("chmod %s-rwx %s", whom, path))
}
