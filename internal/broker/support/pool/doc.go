// Package pool runs blocking tasks on a bounded number of goroutines. While all goroutines are busy, tasks wait in a bounded queue.
package pool
