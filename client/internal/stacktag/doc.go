// Package stacktag lets a function find out on whose behalf its goroutine runs, when no argument can tell it. A tag is a number that is
// encoded in the call stack, as one nested call for each bit, so setting a tag needs no allocation, lock or registry. Reading a tag walks
// the stack, and is meant for rare calls such as Close.
package stacktag
