//go:build !portable

package pagecache

import (
	"errors"
	"fmt"
	"math/bits"
	"os"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// Map is a read-only memory map of a whole segment. It is read only where the page cache has the pages. A page that is evicted a moment
// later is read by a page fault. If that fails (an I/O error, or a truncated file), guard turns the fault into an error instead of a crash.
type Map struct {
	mem []byte
	// seenResident has a bit for each page that was seen in the page cache after the time since. Many readers read nearby pages, and asking
	// the kernel costs more than copying.
	seenResident []atomic.Uint64
	since        atomic.Int64 // ns of clock
	// loading is a bit for each page that a Load is reading. The kernel reports such pages as absent.
	loading []atomic.Uint64
}

// residencyTTL is how long a page that was seen in the page cache is assumed to stay there.
const residencyTTL = 200 * time.Millisecond

// pageShift is the binary logarithm of a page's size.
var pageShift = bits.TrailingZeros(uint(os.Getpagesize())) & 63

var clockBegan = time.Now()

// clock returns a monotonic time in nanoseconds.
func clock() int64 { return int64(time.Since(clockBegan)) }

// NewMap maps a file; nil without an error when it has no descriptor (an in-memory disk).
func NewMap(f vfs.File, size int64) (*Map, error) {
	fd := f.Fd()
	if fd == vfs.InvalidFd {
		return nil, nil
	}
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("stat segment: %w", err)
	}
	if info.Size() < size { // reading a map behind the file's end would fault
		return nil, errors.ErrUnsupported
	}
	mem, err := unix.MmapPtr(int(fd), 0, nil, uintptr(size), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map segment: %w", err)
	}
	words := size>>pageShift/64 + 1
	m := &Map{mem: unsafe.Slice((*byte)(mem), size), seenResident: make([]atomic.Uint64, words), loading: make([]atomic.Uint64, words)}
	_ = unix.Madvise(m.mem, unix.MADV_RANDOM) // advice: a page fault must not start a read-ahead that nobody has counted
	return m, nil
}

// Renew discards the remembered residency of pages if it is stale. Call it before Resident.
func (m *Map) Renew() {
	now, since := clock(), m.since.Load()
	if now-since > int64(residencyTTL) && m.since.CompareAndSwap(since, now) {
		for i := range m.seenResident {
			m.seenResident[i].Store(0)
		}
	}
}

// Resident reports whether the page cache has all pages of a range, or had them a moment ago. If it has to ask the kernel, it also asks
// about the pages up to ahead, which later reads will need.
func (m *Map) Resident(off, n, ahead int64) bool {
	if m.knows(off, n) {
		return true
	}
	m.queryResidency(off, max(off+n, ahead))
	return m.knows(off, n)
}

func (m *Map) knows(off, n int64) bool {
	first, last := off>>pageShift, (off+n-1)>>pageShift
	for word := first / 64; word <= last/64; word++ {
		pages := ^uint64(0)
		if word == first/64 {
			pages <<= first % 64
		}
		if word == last/64 {
			pages &= ^uint64(0) >> (63 - last%64)
		}
		if m.seenResident[word].Load()&pages != pages {
			return false
		}
	}
	return true
}

// queryResidency queries the kernel, and records which pages of a range are in the page cache.
func (m *Map) queryResidency(from, to int64) {
	m.Survey(from, to, func(page int64, cached bool) {
		if cached {
			m.seenResident[page/64].Or(1 << (page % 64))
		}
	})
}

// Survey asks the kernel about each page of a range.
func (m *Map) Survey(from, to int64, each func(page int64, cached bool)) {
	var buf [1024]byte // a byte a page
	for page := from >> pageShift; page<<pageShift < to; page += int64(len(buf)) {
		pages := min((to-1)>>pageShift+1-page, int64(len(buf)))
		length := min(pages<<pageShift, int64(len(m.mem))-page<<pageShift)
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&m.mem[page<<pageShift])), uintptr(length), uintptr(unsafe.Pointer(&buf)))
		for i, b := range buf[:pages] {
			each(page+int64(i), errno == 0 && b&1 != 0)
		}
	}
}

// guard calls read, which accesses the mapped memory, and returns false if the access has faulted.
func (m *Map) guard(read func()) (ok bool) {
	old := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(old)
	defer func() {
		if recover() != nil {
			ok = false
		}
	}()
	read()
	return true
}

// CopyOut appends a range to dst; false when the memory could not be read.
func (m *Map) CopyOut(dst []byte, off int64, n int) (out []byte, ok bool) {
	out = dst
	ok = m.guard(func() { out = append(dst, m.mem[off:off+int64(n)]...) })
	return out, ok
}

// ResidentAll is Resident for ascending ranges, in which the file begins at the offset base and ends at end.
func (m *Map) ResidentAll(base, end int64, ranges []Extent) bool {
	m.Renew()
	from, to := ranges[0].From-base, min(ranges[len(ranges)-1].To, end)-base
	if m.knows(from, to-from) {
		return true
	}
	for _, r := range ranges {
		if !m.Resident(r.From-base, min(r.To, end)-r.From, to) {
			return false
		}
	}
	return true
}

// Read calls a function with the file's memory; false when that could not be read.
func (m *Map) Read(read func(mem []byte)) bool { return m.guard(func() { read(m.mem) }) }

// Close removes the map.
func (m *Map) Close() error {
	if err := unix.MunmapPtr(unsafe.Pointer(unsafe.SliceData(m.mem)), uintptr(len(m.mem))); err != nil {
		return fmt.Errorf("unmap segment: %w", err)
	}
	return nil
}

// ReadAhead asks the kernel to fetch a range into the page cache, and does not wait for it.
func ReadAhead(f vfs.File, off, n int64) {
	if fd := f.Fd(); fd != vfs.InvalidFd {
		_ = unix.Fadvise(int(fd), off, n, unix.FADV_WILLNEED) // advice: a kernel that does not take it reads later
	}
}

// Evict asks the kernel to take a range out of the page cache.
func Evict(f vfs.File, off, n int64) {
	if fd := f.Fd(); fd != vfs.InvalidFd {
		_ = unix.Fadvise(int(fd), off, n, unix.FADV_DONTNEED) // advice
	}
}

// SetRandomAccess turns the kernel's read-ahead for a file off if only is set, and otherwise back on.
func SetRandomAccess(f vfs.File, only bool) {
	advice := unix.FADV_NORMAL
	if only {
		advice = unix.FADV_RANDOM
	}
	if fd := f.Fd(); fd != vfs.InvalidFd {
		_ = unix.Fadvise(int(fd), 0, 0, advice) // a kernel that does not take it reads a little more
	}
}

// DataExtents returns the ranges of a file that are not holes. It returns the whole file if the file system cannot tell.
func DataExtents(f vfs.File, size int64) (out []Extent) {
	all := []Extent{{0, size}}
	fd := f.Fd()
	if fd == vfs.InvalidFd {
		return all
	}
	for off := int64(0); off < size; {
		from, err := unix.Seek(int(fd), off, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			break
		}
		to, err2 := unix.Seek(int(fd), from, unix.SEEK_HOLE)
		if err != nil || err2 != nil || to <= off {
			return all
		}
		out = append(out, Extent{from, to})
		off = to
	}
	return out
}

// DiskBytes is the disk space that a file takes; 0 if the file system does not tell.
func DiskBytes(info os.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return st.Blocks * 512
	}
	return 0
}
