//go:build !portable

package commitlog

import (
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// uncached returns a function for after a read. It has the page cache forget what was read, unless the cache had some of it before.
func uncached(f vfs.File, off, n int64) (forget func()) {
	forget = func() {}
	fd := f.Fd()
	if fd == vfs.InvalidFd || n == 0 {
		return forget
	}
	page := int64(1) << pageShift
	from, to := off&^(page-1), (off+n+page-1)&^(page-1)
	mem, err := unix.Mmap(int(fd), from, int(to-from), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return forget
	}
	cached := make([]byte, (to-from)>>pageShift)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mem[0])), uintptr(len(mem)), uintptr(unsafe.Pointer(&cached[0])))
	if unix.Munmap(mem) != nil || errno != 0 {
		return forget
	}
	for _, one := range cached {
		if one&1 != 0 {
			return forget
		}
	}
	return func() { evict(f, from, to-from) }
}
