// Command compare measures MetaQ and other message systems alternately on one Linux machine, and prints the results as Markdown tables.
//
// A target is a server in one configuration, together with the client that drives it. A load is a workload that the client runs. Each round
// runs every load on every target, so the results that are compared come from runs that are only seconds apart. README.md has the commands
// and the settings of each system.
package main
