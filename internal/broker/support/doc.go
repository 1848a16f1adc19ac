// Package support is the folder of the part of the broker that has what all parts of the broker use: errors, settings, the clock, the
// worker pool, and waiting requests.
package support
