// Package match selects the messages of a queue that match a filter, for pulls and pops (receives with a lease), with a bounded amount of
// work.
//
// The package compares tag hashes and then tags, or evaluates the SQL92 condition. A pull that matches nothing returns how far it has
// scanned. Filters run at pull time, because precomputed bitmaps would slow every send and help only the consumers that were known at that
// time.
package match
