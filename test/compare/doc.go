// Command compare measures MetaQ and other message systems alternately on one Linux machine, and prints the results as Markdown tables.
//
// A target is a server in one configuration, together with the client that drives it. A load is what that client does. Each round runs every
// load on every target, so a ratio is taken from runs that are seconds apart. README.md has the commands and the settings of each system.
package main
