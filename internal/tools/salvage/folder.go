package salvage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/spool"
	"github.com/metaqio/metaq/message"
)

// Folder is the data folder of a node.
type Folder struct {
	Path    string
	Cluster string                            // the ID of the node's cluster; empty for a single server
	Former  []string                          // the clusters that this one has taken over from
	Node    string                            // its address
	Shards  map[string]noderecord.ShardRecord // those that it has
	Spool   *spool.Spool                      // is only read
	// Walk calls fn with the good entries of a shard, from a position on. The frame is valid until fn returns.
	Walk func(shard string, from message.Position, fn func(commitlog.Frame) error) error
}

// OpenFolder opens the data folder of a stopped node, on the machine's disk unless one is given. It takes no lock, and writes nothing.
func OpenFolder(disk vfs.FS, path string) (Folder, error) {
	if disk == nil {
		disk = vfs.Default
		if _, err := daemon.ReadNode(path); err != nil {
			return Folder{}, fmt.Errorf("%s is no data folder of this release: name the --data of a node that was given up: %w", path, err)
		}
	}
	var record noderecord.Record
	if err := daemon.ReadCluster(disk, path, &record); err != nil {
		return Folder{}, err
	}
	f := Folder{Path: path, Cluster: record.Cluster, Former: record.Former, Node: record.Self.Address, Shards: map[string]noderecord.ShardRecord{}}
	f.Walk = func(name string, from message.Position, fn func(commitlog.Frame) error) error {
		return commitlog.Walk(filepath.Join(path, name, "log"), disk, from, func(_ string, frame commitlog.Frame) error { return fn(frame) })
	}
	names, err := disk.List(path)
	for _, name := range names {
		if info, err := disk.Stat(filepath.Join(path, name)); err != nil || !info.IsDir() || strings.Contains(name, "+") {
			continue
		}
		if _, err := disk.Stat(filepath.Join(path, name, "raft")); !errors.Is(err, fs.ErrNotExist) {
			f.Shards[name] = record.Shards[name]
		}
	}
	if err == nil {
		f.Spool, err = spool.Open(disk, filepath.Join(path, daemon.SpoolFolder))
	}
	return f, err
}
