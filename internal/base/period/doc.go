// Package period aligns periodic work to the wall clock. Timers of all shards then expire together, and an idle process wakes once for all
// of them.
package period
