// Package buffers reuses large byte slices. Fresh ones cost more than the copies that fill them: they are cleared, faulted in and collected.
package buffers
