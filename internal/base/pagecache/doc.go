// Package pagecache works with the kernel's page cache: it finds out which pages of a file are cached, gives the kernel caching hints, and
// reads cached pages through a memory map. The package also limits the rate of disk reads.
package pagecache

// Extent is a range of bytes in a file. From is the offset of the first byte, and To is the offset after the last byte.
type Extent struct{ From, To int64 }

// LargePage is the size in bytes of the large pages of usual systems, to which they are also aligned.
const LargePage = 2 << 20
