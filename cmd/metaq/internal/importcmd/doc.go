// Package importcmd implements `metaq import`, which migrates a running RocketMQ cluster to MetaQ. The commands parse flags, ask for
// confirmation and print progress; package importer does the work.
package importcmd
