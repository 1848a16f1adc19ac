package daemon

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestJoinComesFromEverySource(t *testing.T) {
	file := filepath.Join(t.TempDir(), "metaq.yaml")
	require.NoError(t, os.WriteFile(file, []byte("join:\n  - a:1\n  - b:2\n"), 0o600))
	for _, src := range []Sources{{Files: []string{file}}, {Environ: []string{"METAQ_JOIN=a:1,b:2"}}, {Flags: map[string]string{"join": "a:1,b:2"}}} {
		s, _, err := Load(src)
		require.NoError(t, err)
		require.Equal(t, []string{"a:1", "b:2"}, s.Join)
	}
}

func TestAJoinThatCannotWorkIsRefused(t *testing.T) {
	for given, want := range map[string]string{
		"shards=2":                   "need a cluster",
		"join=127.0.0.1:1":           "name each node",
		"join=a,b":                   "not host:port",
		"join=a:1,a:1":               "named twice",
		"join=a:1,0.0.0.0:1":         "0.0.0.0:1 is no address",
		"join=a:1,192.0.2.1:1":       "add --bind",
		"join=a:1,b:1 broker-port=0": "cannot be 0",
		"join=a:1,b:1 bind=0.0.0.0 allow-anonymous=true": "needs a secret",
	} {
		_, _, err := Load(Sources{Assignments: strings.Fields(given)})
		require.ErrorContains(t, err, want)
	}
}

func TestTheClusterSecretIsReadAndNeverShown(t *testing.T) {
	const secret = "sixteen or more letters"
	s, report, err := Load(Sources{Environ: []string{"METAQ_CLUSTER_SECRET=" + secret}})
	require.NoError(t, err)
	require.Equal(t, secret, s.ClusterSecret)
	row, _ := Lookup("cluster-secret")
	require.NotContains(t, fmt.Sprint(row.Value(s), s.RocketMQ(), report), secret)

	file := filepath.Join(t.TempDir(), "secret")
	_, err = ReadSecret(file, secret)
	require.ErrorIs(t, err, os.ErrNotExist)
	for _, bad := range []string{"", "short", strings.Repeat("x", 10_000)} {
		require.NoError(t, os.WriteFile(file, []byte(bad), 0o600))
		_, err = ReadSecret(file, "")
		require.ErrorContains(t, err, "metaq cluster secret")
	}
	require.NoError(t, os.WriteFile(file, []byte(secret+"\r\n"), 0o600))
	got, err := ReadSecret(file, "another")
	require.NoError(t, err)
	require.Equal(t, secret, got)
}

func TestAClusterSecretKeepsItsBytes(t *testing.T) {
	const text = "sixteen or more letters"
	file := filepath.Join(t.TempDir(), "secret")
	for content, warning := range map[string]string{
		text: "", "two lines\n" + text: "", "\x9c\r\x00" + text: "", "\ufeff" + text: "byte order mark", "two lines\r\n" + text: "end with CR",
		"\xff\xfe" + strings.Repeat("s\x00", 16): "UTF-16", "\xfe\xff" + strings.Repeat("\x00s", 16) + "\x00": "UTF-16", // without its last LF
	} {
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		got, err := ReadSecret(file, "")
		require.NoError(t, err)
		require.Equal(t, content, got)
		require.Contains(t, SecretWarning(got), warning)
		require.Equal(t, warning == "", SecretWarning(got) == "")
	}
}

func TestAFlippedByteOfTheClusterFileIsNeverBelieved(t *testing.T) {
	disk, want := vfs.NewMem(), map[string]any{"cluster": "ABCDEF", "founders": []any{1.0, 2.0}}
	require.NoError(t, WriteCluster(disk, "", want))
	f, err := disk.Open(clusterName)
	require.NoError(t, err)
	whole, err := io.ReadAll(f)
	require.NoError(t, errors.Join(err, f.Close()))
	for i := range whole {
		damaged := slices.Clone(whole)
		damaged[i] ^= 1
		require.NoError(t, replaceFile(disk, clusterName, damaged))
		var got struct {
			Cluster  string
			Founders []any
		}
		if err := ReadCluster(disk, "", &got); !errors.Is(err, ErrClusterDamaged) {
			require.Equal(t, want, map[string]any{"cluster": got.Cluster, "founders": got.Founders}, "byte %d", i)
		}
	}
}

func TestADamagedClusterFileIsReplacedByItsCopy(t *testing.T) {
	disk := vfs.NewMem()
	read := func() (got map[string]any, err error) { err = ReadCluster(disk, "", &got); return got, err }
	require.NoError(t, WriteCluster(disk, "", map[string]any{"cluster": "first"}))
	require.NoError(t, RepairCluster(disk, ""))
	require.NoError(t, replaceFile(disk, clusterName, []byte(`{"cluster":"of an older release"}`)))
	require.NoError(t, RepairCluster(disk, ""))

	require.NoError(t, replaceFile(disk, clusterName, nil))
	require.ErrorIs(t, RepairCluster(disk, ""), ErrClusterDamaged)
	got, err := read()
	require.NoError(t, err)
	require.Equal(t, "of an older release", got["cluster"], "the copy was brought up to date")

	require.NoError(t, errors.Join(replaceFile(disk, clusterName, nil), replaceFile(disk, clusterCopyName, []byte("{"))))
	require.NoError(t, RepairCluster(disk, ""))
	_, err = read()
	require.ErrorIs(t, err, ErrClusterDamaged)

	require.NoError(t, errors.Join(disk.Remove(clusterName), RepairCluster(disk, "")))
	names, err := disk.List("")
	require.NoError(t, err)
	require.Empty(t, names, "a node that has left its cluster forgets it")
}
