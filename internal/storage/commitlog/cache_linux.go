//go:build !portable

package commitlog

import (
	"sync/atomic"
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

// absent lists the pages of a range that the page cache lacks.
func (m *fileMap) absent(in extent) (pages []extent) {
	m.survey(in.from, in.to, func(page int64, cached bool) {
		if !cached {
			pages = withPage(pages, page)
		}
	})
	return pages
}

func withPage(pages []extent, page int64) []extent {
	from, to := page<<pageShift, (page+1)<<pageShift
	if n := len(pages); n > 0 && pages[n-1].to == from {
		pages[n-1].to = to
		return pages
	}
	return append(pages, extent{from, to})
}

// claim marks pages as loading, and returns those that were not.
func (m *fileMap) claim(pages extent) (own []extent) {
	for page := pages.from >> pageShift; page<<pageShift < pages.to; page++ {
		if bit := uint64(1) << (page % 64); m.loading[page/64].Or(bit)&bit == 0 {
			own = withPage(own, page)
		}
	}
	return own
}

func (m *fileMap) unclaim(pages extent) { clearPages(m.loading, pages) }

// forget has the next reader of a range ask the kernel. Otherwise an event loop would wait for the disk in a page fault.
func (m *fileMap) forget(off, n int64) { clearPages(m.had, extent{off, off + n}) }

func clearPages(bitmap []atomic.Uint64, in extent) {
	for page := in.from >> pageShift; page<<pageShift < in.to; page++ {
		bitmap[page/64].And(^(1 << (page % 64)))
	}
}

// unmap removes a range from the page tables. The next access maps it again.
func (m *fileMap) unmap(off, n int64) {
	_ = unix.Madvise(m.mem[off>>pageShift<<pageShift:min(off+n, int64(len(m.mem)))], unix.MADV_DONTNEED) // advice
}

// loadStep is what the kernel reads for one piece of advice on any disk: it cuts the advice to the disk's read-ahead or request size.
const loadStep = 128 << 10

// load reads ranges into the page cache, all at the same time, and waits for them. It returns the bytes that were still absent.
func (m *fileMap) load(f vfs.File, ranges []extent) (bytes int64) {
	var pages []extent
	for _, e := range ranges {
		pages = append(pages, m.absent(e)...)
	}
	for _, e := range pages {
		bytes += e.to - e.from
		for off := e.from; off < e.to; off += loadStep {
			readAhead(f, off, min(loadStep, e.to-off))
		}
	}
	var one [1]byte
	for _, e := range pages {
		for off := e.from; off < e.to; off += loadStep {
			_, _ = f.ReadAt(one[:], min(off+loadStep, e.to)-1) // the reader of the records reports an error
		}
	}
	return bytes
}
