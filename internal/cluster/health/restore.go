package health

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Restore describes a cluster that was restored from a backup. Until an operator releases the copy, the original cluster may still run. Its
// JSON is part of the on-disk format.
type Restore struct {
	Backup   string       `json:"backup"`
	Cluster  string       `json:"cluster,omitempty" doc:"The ID of the original, if that was a cluster and the backup names it."`
	At       time.Time    `json:"at" doc:"What the original has acknowledged later is missing."`
	Time     time.Time    `json:"time" doc:"Of the restore."`
	Released time.Time    `json:"released,omitzero" doc:"When an operator has said that this cluster replaces the original."`
	Imports  []HeldImport `json:"imports,omitempty" doc:"Until the release they do not go on, and their shards do not register with these name servers."`
}

// HeldImport is an import that the original cluster had begun, and that is blocked in the restored copy until the release.
type HeldImport struct {
	Shard       string    `json:"shard"`
	Begun       time.Time `json:"begun"`
	Nameservers []string  `json:"nameservers"`
}

// restoreShown is how long a status names a restore after its release.
const restoreShown = 30 * 24 * time.Hour

// AwaitsRelease reports whether the cluster is a restored copy that has not been released yet. r may be nil.
func (r *Restore) AwaitsRelease() bool { return r != nil && r.Released.IsZero() }

// BlocksImport reports whether an import is blocked until the restored copy is released. r may be nil.
func (r *Restore) BlocksImport(shard string, begun time.Time) bool {
	return r.AwaitsRelease() && slices.ContainsFunc(r.Imports, func(i HeldImport) bool { return i.Shard == shard && i.Begun.Equal(begun) })
}

// Recent returns r, or nil if the copy was released long ago. r may be nil.
func (r *Restore) Recent() *Restore {
	if r == nil || !r.AwaitsRelease() && time.Since(r.Released) > restoreShown {
		return nil
	}
	return r
}

// DescribeBlocked returns a line for each thing that is blocked until the restored copy is released.
func (r *Restore) DescribeBlocked() (lines []string) {
	if !r.AwaitsRelease() {
		return nil
	}
	for _, i := range r.Imports {
		lines = append(lines, fmt.Sprintf("the import of %s is held: it does not go on, and the shard does not register with %s", i.Shard, strings.Join(i.Nameservers, ", ")))
	}
	return append(lines, "alarms are marked as those of a restored copy", "if this copy replaces the original, run `metaq backup release`")
}

// String reports the restore, in several lines.
func (r *Restore) String() string {
	first := fmt.Sprintf("restored from backup %s: what was acknowledged after %s is missing", r.Backup, r.At.UTC().Format("2006-01-02T15:04:05.000Z07:00"))
	return strings.Join(append([]string{first}, r.DescribeBlocked()...), "\n  ")
}
