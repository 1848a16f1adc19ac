// Package support groups the packages that all parts of the broker use: errors, settings, the clock, the worker pool, and waiting requests.
package support
