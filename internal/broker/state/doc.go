// Package state groups the broker's packages that give access to a shard's state: reading and changing its indexes (store), small typed
// tables (records), the automatic creation of topics and groups (registry), partition numbers (partitions), and connected clients
// (clients).
package state
