//go:build !linux || portable

package commitlog

import "github.com/cockroachdb/pebble/v2/vfs"

func uncached(vfs.File, int64, int64) (forget func()) { return func() {} }

func (*fileMap) absent(extent) []extent { return nil }

func (*fileMap) claim(extent) []extent { return nil }

func (*fileMap) unclaim(extent) {}

func (*fileMap) unmap(int64, int64) {}

func (*fileMap) forget(int64, int64) {}

func (*fileMap) load(vfs.File, []extent) int64 { return 0 }
