// Package pagecache asks and advises the kernel about the cached pages of a file, reads them through a map, and paces their loading.
package pagecache

// Extent is a range of a file.
type Extent struct{ From, To int64 }
