// Package cli contains the code that the commands of metaq share: common flags, usage errors, confirmation, tables and progress.
//
// Results go to stdout, as a table or as JSON (--output). All other output goes to stderr. Colours and progress appear only on a terminal.
package cli
