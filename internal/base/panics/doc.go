// Package panics starts goroutines whose panics do not end the process. The package is for code that handles client input.
//
// A [Group] passes a panic to the goroutine that waits for the group. [Tasks] and [AfterFunc] are for work that no goroutine waits for in
// this way; they log the panic.
package panics
