// Package match chooses the messages of a queue that a filter wants, for pulls and pops, with a bounded amount of work.
package match
