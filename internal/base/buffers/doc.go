// Package buffers reuses large byte slices. Allocating a new slice costs more than filling it, because its memory must be cleared, paged in
// and garbage-collected.
package buffers
