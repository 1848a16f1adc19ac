// Package period runs periodic work at wall-clock times that are multiples of the period. Timers of all shards then expire together, and an
// idle process wakes once for all of them.
package period
