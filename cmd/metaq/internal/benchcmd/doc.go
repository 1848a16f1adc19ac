// Package benchcmd is `metaq bench`, with a file for each command. The loads themselves are in package bench.
package benchcmd
