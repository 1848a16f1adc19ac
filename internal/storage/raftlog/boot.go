package raftlog

import (
	"errors"
	iofs "io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// With async durability, everything that a replica has confirmed is in the page cache, which outlives a killed process. While that is true,
// a file contains Options.Boot. The file needs no sync, because whatever loses it also changes Boot.

func (n *Node) bootPath() string { return n.opts.StatePath + ".boot" }

// cacheSurvived says that the last process was not in doubt, and wrote through the same page cache.
func (n *Node) cacheSurvived() bool {
	if n.opts.Boot == "" || n.opts.Sync != nil {
		return false
	}
	b, err := readFile(n.opts.FS, n.bootPath())
	return err == nil && string(b) == n.opts.Boot
}

// trustsCache reports whether a restart may rely on the page cache, that is, whether the boot file should exist.
func (n *Node) trustsCache() bool { return n.doubt.id == 0 && n.opts.Sync == nil && n.opts.Boot != "" }

// recordBoot writes or removes the boot file. Only the removal has to succeed, because a start without the file is merely in doubt.
func (n *Node) recordBoot(trusted bool) error {
	if !trusted {
		if err := n.opts.FS.Remove(n.bootPath()); err != nil && !errors.Is(err, iofs.ErrNotExist) {
			return err
		}
	} else if f, err := n.opts.FS.Create(n.bootPath(), vfs.WriteCategoryUnspecified); err == nil {
		_, _ = f.Write([]byte(n.opts.Boot))
		_ = f.Close()
	}
	n.bootRecorded = trusted
	return nil
}
