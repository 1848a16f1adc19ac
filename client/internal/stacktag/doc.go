// Package stacktag labels a goroutine with a number (a tag), which any function on that goroutine can read without an argument. A
// consumer's Close uses the tag to detect that it was called from one of the consumer's own message handlers.
//
// A tag is encoded in the call stack, as one nested call for each bit, so setting a tag needs no allocation, lock or registry. Reading a
// tag walks the stack, and is meant for rare calls such as Close.
package stacktag
