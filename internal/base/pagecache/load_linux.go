//go:build !portable

package pagecache

import (
	"sync/atomic"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// Uncached returns a function to call after reading a range. The function evicts the range from the page cache, unless part of the range
// was cached before the read.
func Uncached(f vfs.File, off, n int64) (forget func()) {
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
	return func() { Evict(f, from, to-from) }
}

// Absent lists the pages of a range that the page cache lacks.
func (m *Map) Absent(in Extent) (pages []Extent) {
	m.Survey(in.From, in.To, func(page int64, cached bool) {
		if !cached {
			pages = withPage(pages, page)
		}
	})
	return pages
}

func withPage(pages []Extent, page int64) []Extent {
	from, to := page<<pageShift, (page+1)<<pageShift
	if n := len(pages); n > 0 && pages[n-1].To == from {
		pages[n-1].To = to
		return pages
	}
	return append(pages, Extent{from, to})
}

// Claim marks pages as loading, and returns the ranges that no other reader was already loading.
func (m *Map) Claim(pages Extent) (own []Extent) {
	for page := pages.From >> pageShift; page<<pageShift < pages.To; page++ {
		if bit := uint64(1) << (page % 64); m.loading[page/64].Or(bit)&bit == 0 {
			own = withPage(own, page)
		}
	}
	return own
}

// Unclaim undoes Claim.
func (m *Map) Unclaim(pages Extent) { clearPages(m.loading, pages) }

// Forget clears the remembered residency of a range, so that the next reader asks the kernel. Otherwise an event loop could wait for the
// disk in a page fault.
func (m *Map) Forget(off, n int64) { clearPages(m.seenResident, Extent{off, off + n}) }

func clearPages(bitmap []atomic.Uint64, in Extent) {
	for page := in.From >> pageShift; page<<pageShift < in.To; page++ {
		bitmap[page/64].And(^(1 << (page % 64)))
	}
}

// Unmap removes a range from the page tables. The next access maps it again.
func (m *Map) Unmap(off, n int64) {
	_ = unix.Madvise(m.mem[off>>pageShift<<pageShift:min(off+n, int64(len(m.mem)))], unix.MADV_DONTNEED) // advice
}

// loadStep is what the kernel reads for one piece of advice on any disk: it cuts the advice to the disk's read-ahead or request size.
const loadStep = 128 << 10

// Load reads ranges into the page cache, all at the same time, and waits for them. It returns the bytes that were still absent.
func (m *Map) Load(f vfs.File, ranges []Extent) (bytes int64) {
	var pages []Extent
	for _, e := range ranges {
		pages = append(pages, m.Absent(e)...)
	}
	for _, e := range pages {
		bytes += e.To - e.From
		for off := e.From; off < e.To; off += loadStep {
			ReadAhead(f, off, min(loadStep, e.To-off))
		}
	}
	var one [1]byte
	for _, e := range pages {
		for off := e.From; off < e.To; off += loadStep {
			_, _ = f.ReadAt(one[:], min(off+loadStep, e.To)-1) // the reader of the records reports an error
		}
	}
	return bytes
}

// LoadLarge is Load for the large page that begins at an offset. Where the kernel can keep that in one piece, reading it takes a
// fraction of the processor time of small pages.
func (m *Map) LoadLarge(f vfs.File, off int64) {
	if mem, err := unix.Mmap(int(f.Fd()), off, LargePage, unix.PROT_READ, unix.MAP_SHARED); err == nil {
		// A page fault in such a map reads exactly one large page. Load makes up for advice that the kernel does not take.
		if unix.Madvise(mem, unix.MADV_RANDOM) == nil && unix.Madvise(mem, unix.MADV_HUGEPAGE) == nil {
			_ = unix.Madvise(mem[:1], unix.MADV_POPULATE_READ)
		}
		_ = unix.Munmap(mem) // the map is valid
	}
	m.Load(f, []Extent{{off, off + LargePage}})
}
