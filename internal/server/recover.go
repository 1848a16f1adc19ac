package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// statementName is the file in the data folder that collects the statements of recoveries. It cannot be the name of a shard.
const statementName = "node+recovered.txt"

// Recovery makes the node of a data folder the only member of a new cluster, when the majority of its old one is gone for good.
type Recovery struct {
	Statement string // what is kept, and what may be missing
	Path      string // where Apply writes that

	data       *daemon.DataDir
	record     noderecord.Record
	hasReplica map[string]bool // by shard
	forks      []takeover.Fork
}

// PlanRecovery reads a data folder, and keeps servers out of it until Close. It changes nothing.
func PlanRecovery(folder string) (_ *Recovery, err error) {
	if _, err := daemon.ReadNode(folder); err != nil { // opening would make one
		return nil, fmt.Errorf("%s is no data folder of this release: name the --data of a surviving node: %w", folder, err)
	}
	r := &Recovery{hasReplica: map[string]bool{}}
	if r.data, err = daemon.OpenData(folder); err != nil {
		return nil, err
	}
	if err := r.plan(); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (r *Recovery) plan() error {
	folder := r.data.Path
	if err := daemon.ReadCluster(vfs.Default, folder, &r.record); err != nil {
		return err
	}
	if r.record.Cluster == "" {
		return fmt.Errorf("%s belongs to no cluster, so there is nothing to recover: start the server as before", folder)
	}
	for name := range r.record.Shards {
		r.hasReplica[name] = false
	}
	states, _ := fs.Glob(os.DirFS(folder), "*/raft") // the pattern is valid
	for _, path := range states {
		if name := filepath.Dir(path); !strings.Contains(name, "+") {
			r.hasReplica[name] = true
		}
	}
	if len(r.hasReplica) == len(r.record.Shards) {
		return fmt.Errorf("%s has no whole copy of the control shard: recover from another node", folder)
	}
	r.Path = filepath.Join(folder, statementName)
	r.Statement = fmt.Sprintf("Recovery from node %s, %s. It becomes the only member of a new cluster.\n", r.record.Self.Address, time.Now().UTC().Format(time.RFC3339))
	for _, name := range slices.Sorted(maps.Keys(r.hasReplica)) {
		text, err := r.describe(name)
		if err != nil {
			return err
		}
		r.Statement += fmt.Sprintf("Shard %s: %s\n", name, text)
	}
	r.Statement += "What is missing may be messages, offsets, decisions on transactions and administrative changes. Consumers may get messages again,\n" +
		"new messages take the offsets of missing ones, and sends that were never acknowledged may appear.\n" +
		"If the other nodes had elected a new leader without this one, the loss begins at that election, even if a log here ends later.\n"
	return nil
}

func (r *Recovery) options(name string) shard.Options {
	return shard.Options{Dir: filepath.Join(r.data.Path, name), ID: r.record.Self.ID}
}

func (r *Recovery) describe(name string) (string, error) {
	if !r.hasReplica[name] {
		return "not in this folder, so ALL its messages are missing.\n  If another survivor has a folder of that name, copy it here first. " +
			"Else `metaq cluster rebalance` begins it empty.", nil
	}
	last, status, err := shard.Inspect(r.options(name))
	text := fmt.Sprintf("its log ends with entry %d of term %d, written %s.\n  Whatever was acknowledged after that is missing.",
		last.Index, last.Term, time.UnixMilli(last.Time).UTC().Format("2006-01-02T15:04:05.000Z"))
	if last.Index == 0 {
		text = "its log is empty, so ALL its messages are missing."
	}
	fork := takeover.Fork{Shard: name, Source: r.record.Self.Address, End: endOf(shard.LogEnd{Newest: last}), Voters: []uint64{r.record.Self.ID}}
	fork.Recovery = r.record.Shards[name].Fork
	r.forks = append(r.forks, fork)
	var others []string
	for _, m := range r.record.Known {
		if slices.Contains(status.Voters, m.ID) || slices.Contains(status.Learners, m.ID) {
			others = append(others, m.Address)
		}
	}
	slices.Sort(others)
	if len(others) > 0 {
		text += " The disks of " + strings.Join(others, ", ") + " may have it."
	}
	if status.InDoubt {
		text += "\n  This replica was catching up, or crashed with durability async: after a power cut, the sync-interval before may be missing too."
	}
	return text, err
}

// Check makes sure that no other node of the cluster answers.
func (r *Recovery) Check(ctx context.Context, secret string) error {
	return cluster.CheckAlone(ctx, r.record, secret)
}

// Apply carries out the recovery. The cluster's ID changes before any shard does, so no old member ever hears the new leader. After an
// interruption, Apply can be repeated.
func (r *Recovery) Apply() error {
	f, err := os.OpenFile(r.Path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o640)
	if err == nil {
		_, err = f.WriteString(r.Statement + "\n")
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		return fmt.Errorf("write the statement; nothing was changed: %w", err)
	}
	r.record.Secede(r.hasReplica, r.forks...)
	if err := daemon.WriteCluster(vfs.Default, r.data.Path, r.record); err != nil {
		return err
	}
	for name := range r.hasReplica {
		if err := shard.Secede(r.options(name)); err != nil {
			return fmt.Errorf("shard %s is not recovered, so repeat the command: %w", name, err)
		}
	}
	return nil
}

// Close releases the folder.
func (r *Recovery) Close() error { return r.data.Close() }
