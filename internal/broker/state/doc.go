// Package state groups the broker's packages that give access to a shard's state: transactions on its indexes and tables, small typed
// tables in the log, topics created on demand, and connected clients.
package state
