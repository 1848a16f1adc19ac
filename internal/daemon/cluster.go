package daemon

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/textfile"
)

// ClusterFormat is the format of a data folder that belongs to a cluster.
const ClusterFormat = 4

// ShardsFormat is the format of a data folder with several shards.
const ShardsFormat = 5

// clusterName is the name of the cluster file. No shard can have this name.
const clusterName = "node+cluster"

// clusterCopyName is a second copy of the cluster file, which is read if the first is damaged.
const clusterCopyName = clusterName + ".copy"

// The length of a cluster secret, in bytes.
const minSecret, maxSecret = 16, 4096

// ErrClusterDamaged says that the cluster file cannot be decoded.
var ErrClusterDamaged = errors.New("is damaged")

// ReadCluster decodes what a data folder knows of its cluster into v, which stays as it is if there is nothing.
func ReadCluster(disk vfs.FS, folder string, v any) error {
	path := filepath.Join(folder, clusterName)
	b, err := readClusterFile(disk, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		if err = json.Unmarshal(b, v); err != nil {
			err = fmt.Errorf("%s %w: %w", path, ErrClusterDamaged, err)
		}
	}
	if errors.Is(err, ErrClusterDamaged) {
		return fmt.Errorf("%w. A server repairs it from %s at its start; if that is damaged too, run `metaq cluster rejoin` on the data folder", err, clusterCopyName)
	}
	return err
}

// readClusterFile returns the verified content of the cluster file or its copy.
func readClusterFile(disk vfs.FS, path string) ([]byte, error) {
	f, err := disk.Open(path)
	var b []byte
	if err == nil {
		defer f.Close()
		b, err = io.ReadAll(f)
	}
	if err != nil {
		return nil, fmt.Errorf("read cluster file: %w", err)
	}
	if err = verifyChecksum(b); err == nil {
		err = json.Unmarshal(b, new(map[string]any))
	}
	if err != nil {
		return nil, fmt.Errorf("%s %w: %w", path, ErrClusterDamaged, err)
	}
	return b, nil
}

// RepairCluster replaces a damaged cluster file by its copy, and returns the damage if it has done so. Otherwise it brings the copy up to
// date, which a crash or an older release may have left behind. [ReadCluster] reports the errors that matter.
func RepairCluster(disk vfs.FS, folder string) (damage error) {
	path, copyPath := filepath.Join(folder, clusterName), filepath.Join(folder, clusterCopyName)
	own, err := readClusterFile(disk, path)
	copied, copyErr := readClusterFile(disk, copyPath)
	switch {
	case errors.Is(err, ErrClusterDamaged) && copyErr == nil && replaceFile(disk, path, copied) == nil:
		return err
	case errors.Is(err, fs.ErrNotExist), err == nil && !bytes.Equal(own, copied) && replaceFile(disk, copyPath, own) != nil:
		_ = disk.Remove(copyPath)
	}
	return nil
}

// ReadClusterFile is ReadCluster on the machine's disk.
func ReadClusterFile(folder string, v any) error { return ReadCluster(vfs.Default, folder, v) }

// WriteCluster replaces what ReadCluster reads.
func WriteCluster(disk vfs.FS, folder string, v any) error {
	b, err := json.Marshal(v)
	for _, name := range []string{clusterCopyName, clusterName} { // the copy is never behind
		if err == nil {
			err = replaceFile(disk, filepath.Join(folder, name), append(withChecksum(b), '\n'))
		}
	}
	if err != nil {
		return fmt.Errorf("write cluster file: %w", err)
	}
	return nil
}

// ReadSecret returns the cluster secret in a file or, if none is named, the given one, which may be empty. No error shows it.
// The bytes are not decoded as text: the secret may be binary, and every release must derive the same keys from the same file.
func ReadSecret(file, given string) (string, error) {
	if file != "" {
		f, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("read cluster-secret-file: %w", err)
		}
		defer f.Close()
		b, err := io.ReadAll(io.LimitReader(f, 2*maxSecret))
		if err != nil {
			return "", fmt.Errorf("read cluster-secret-file: %w", err)
		}
		given = string(b)
	}
	given = strings.TrimSpace(given)
	if (file != "" || given != "") && (len(given) < minSecret || len(given) > maxSecret) {
		return "", fmt.Errorf("the cluster secret has %d bytes, not %d to %d: make one with `metaq cluster secret`", len(given), minSecret, maxSecret)
	}
	return given, nil
}

// SecretWarning says how an editor has changed a cluster secret, or returns "".
func SecretWarning(secret string) string {
	const advice = ", so the secret differs from the same text in another file or in METAQ_CLUSTER_SECRET: give every node and command a copy of this file"
	decoded, err := textfile.Decode([]byte(secret))
	if err != nil { // trimming has cut the last line end of big-endian UTF-16 in half
		decoded, err = textfile.Decode([]byte(secret + "\n"))
	}
	switch {
	case err != nil || decoded == secret || !utf8.ValidString(decoded):
		return ""
	case strings.ContainsRune(secret, 0):
		return "the file is UTF-16" + advice
	case strings.Contains(secret, "\ufeff"):
		return "the file has a byte order mark" + advice
	}
	return "the file has several lines that end with CR" + advice
}

// hidden binds a text setting whose value is never shown.
func hidden(field func(*Settings) *string) binding {
	return bind("text", field, func(v string) (string, error) { return v, nil }, func(v string) string { return strings.Repeat("*", min(len(v), 3)) })
}

// siteName binds a setting whose value is the name of a zone or a region, or empty.
func siteName(field func(*Settings) *string) binding {
	b := name(field)
	setName := b.set
	b.set = func(s *Settings, text string) error {
		*field(s) = ""
		if strings.TrimSpace(text) == "" {
			return nil
		}
		return setName(s, text)
	}
	return b
}

// validateJoin is the part of Validate that concerns a cluster.
func (s Settings) validateJoin(fail func(format string, args ...any)) {
	if len(s.Join) == 0 {
		if s.Learner {
			fail("learner: it copies a cluster, so name that with --join")
		}
		if s.Shards > 1 {
			fail("shards: a single server has one; more need a cluster (--join), which may have one node (join-nodes)")
		}
		return
	}
	if _, err := netip.ParseAddrPort(s.Join[0]); len(s.Join) == 1 && err == nil && s.JoinNodes != 1 {
		fail("join: %s is one address: name each node, this one too, or give a DNS name for all; for a cluster of one node, add --set join-nodes=1", s.Join[0])
	}
	if s.BrokerPort <= 0 {
		fail("broker-port: the nodes of a cluster reach each other on it, so it cannot be %d: give the port that --join names for this node", s.BrokerPort)
	}
	bound, _ := netip.ParseAddr(s.Bind)
	if !bound.IsLoopback() && s.ClusterSecret == "" && s.ClusterSecretFile == "" {
		fail("join: across machines it needs a secret: make one with `metaq cluster secret`, and give it to every node with --cluster-secret-file or METAQ_CLUSTER_SECRET")
	}
	for i, address := range s.Join {
		host, _, _ := net.SplitHostPort(address) // it was checked when it was read
		switch ip, err := netip.ParseAddr(host); {
		case slices.Contains(s.Join[:i], address):
			fail("join: %s is named twice", address)
		case ip.IsUnspecified():
			fail("join: %s is no address at which others reach a node", address)
		case err == nil && !ip.IsLoopback() && bound.IsLoopback():
			fail("join: %s cannot reach a node that listens only on %s: add --bind, --allow-anonymous or --require-authentication, and a cluster secret", address, s.Bind)
			return
		}
	}
}
