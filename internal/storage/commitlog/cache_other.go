//go:build !linux || portable

package commitlog

import "github.com/cockroachdb/pebble/v2/vfs"

func uncached(vfs.File, int64, int64) (forget func()) { return func() {} }
