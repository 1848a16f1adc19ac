// Package importcmd implements `metaq import`, which migrates a running RocketMQ cluster to MetaQ. For a migration from or to Kafka, the
// command compares the source cluster with the target cluster. The commands parse flags, ask for confirmation and print progress; the
// packages importer and mirrorcheck do the work.
package importcmd
