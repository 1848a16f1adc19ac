package kv

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
)

// ErrNewer means that a newer program has made the store. Nothing was changed.
var ErrNewer = errors.New("view store has a newer format")

// format is the engine's format that new stores get. It is raised here, on purpose, and not by a newer library: programs that do not know it can't open
// such a store any more. A store that is there keeps its own.
const format = pebble.FormatValueSeparation

// formatOf returns the format of the store in dir. For a new store it first records the format. Otherwise the engine would create the store
// in its oldest format and upgrade it step by step, with a sync of the folder for each step.
func formatOf(fs vfs.FS, dir string) (pebble.FormatMajorVersion, error) {
	if err := fs.MkdirAll(dir, 0o750); err != nil {
		return 0, err
	}
	files, err := fs.List(dir)
	if err != nil {
		return 0, err
	}
	marker, value, err := atomicfs.LocateMarkerInListing(fs, dir, "format-version", files)
	if err != nil {
		return 0, err
	}
	if value == "" {
		if len(files) == 0 {
			err = marker.Move(format.String())
		}
		return format, errors.Join(err, marker.Close())
	}
	if err := marker.Close(); err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(value, 10, 32)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w: its format is %q", ErrDamaged, value)
	case n > uint64(pebble.FormatNewest):
		return 0, fmt.Errorf("%w: %d, this program knows those up to %d; start the newer program again, nothing was changed", ErrNewer, n, pebble.FormatNewest)
	}
	return pebble.FormatMajorVersion(n), nil
}

// exists reports whether a store was made in dir, to the end.
func exists(fs vfs.FS, dir string) bool {
	for _, marker := range []string{"format-version", "manifest"} {
		if value, err := atomicfs.ReadMarker(fs, dir, marker); err != nil || value == "" {
			return false
		}
	}
	return true
}
