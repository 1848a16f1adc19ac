// Package stacktag lets a function find out on whose behalf its goroutine runs, when no argument can tell it. A tag is spelled out by nested calls,
// one for each bit, so setting one needs no allocation, lock or registry. Reading one walks the stack, and is for rare calls such as Close.
package stacktag
