// Package importcmd implements `metaq import`, which migrates a running RocketMQ cluster to MetaQ, and compares both sides of a move
// from or to Kafka. The commands parse flags, ask for confirmation and print progress; the packages importer and mirrorcheck do the work.
package importcmd
