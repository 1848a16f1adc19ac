package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// ShardOf returns the name of the shard that a log belongs to.
func ShardOf(log string) string { return filepath.Base(filepath.Dir(log)) }

// inTransit says that a log is an unfinished copy, or is being deleted.
func inTransit(log string) bool { return strings.Contains(ShardOf(log), "+") }

// shardsOnDisk is how many logs the data folder has, or is going to have.
func shardsOnDisk(s daemon.Settings) int {
	if logs, err := Logs(s.Data); err == nil {
		return len(logs)
	}
	return max(1, cmp.Or(s.Shards, len(s.Join)))
}

// checkShards compares the shard folders with the node's record of its shards, except for the first shard.
func checkShards(f *findings, dir string) {
	var r noderecord.Record
	if err := daemon.ReadClusterFile(dir, &r); err != nil {
		f.add(Fail, "cluster", err.Error(), "")
		return
	}
	for _, name := range slices.Sorted(maps.Keys(r.Shards)) {
		h, folder := r.Shards[name], filepath.Join(dir, name)
		switch files, _ := os.ReadDir(folder); {
		case len(files) > 0:
			f.ok("shard "+name, fmt.Sprintf("port %d, with a replica", h.Port))
		case h.Held && !shard.Discarded(shard.Options{Dir: folder}):
			f.add(Fail, "shard "+name, folder+" is gone, or cannot be read", "check the disk and its mounts; if the folder is gone, the node copies the shard when it starts")
		default:
			f.ok("shard "+name, fmt.Sprintf("port %d, kept by other nodes", h.Port))
		}
	}
}
