// Package panics starts goroutines whose panics do not end the process. It is for code that handles what clients have sent.
//
// A [Group] passes a panic to the goroutine that waits for the group. [Tasks] and [AfterFunc] are for work that has no such goroutine, and
// log the panic.
package panics
