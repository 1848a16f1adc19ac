// Package benchcmd implements `metaq bench`, with a file for each subcommand. The load generators are in package bench.
package benchcmd
