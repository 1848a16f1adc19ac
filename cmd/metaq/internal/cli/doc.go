// Package cli is what the commands of metaq share: common flags, usage errors, confirmation, tables and progress.
//
// Results go to stdout as a table or JSON (--output), everything else to stderr, colours and progress only to a terminal.
package cli
