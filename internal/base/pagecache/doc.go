// Package pagecache queries and advises the kernel about the cached pages of a file, reads cached pages through a memory map, and paces
// disk reads.
package pagecache

// Extent is a range of a file.
type Extent struct{ From, To int64 }
