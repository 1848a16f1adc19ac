// Package importcmd implements `metaq import`, which migrates a running RocketMQ cluster to MetaQ, and `metaq export rocketmq`, which is the
// way back. For a migration from or to Kafka, `metaq import` compares the source cluster with the target cluster. The commands parse
// flags, ask for confirmation and print progress; the packages importer, moveback and mirrorcheck do the work.
package importcmd
