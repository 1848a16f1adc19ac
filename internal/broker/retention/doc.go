// Package retention gives up old messages by age, size and disk use, compacts topics, and has sends refused while the disk is too
// full.
package retention
