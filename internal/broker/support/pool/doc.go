// Package pool runs work that may block on a bounded number of goroutines.
// What finds them busy waits in a bounded queue.
package pool
