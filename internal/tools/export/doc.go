// Package export copies a topic into Parquet files, each message exactly once. It is a client of MetaQ or Apache RocketMQ.
//
// All state is in the target. Each shard has a numbered series of plans. A plan names the offsets of one file, and is created only if its number is
// free, so of two exporters one wins. The file is published after its plan, and the next plan after the file. A restart therefore checks only the
// last plan, and writes its file again if that is missing.
//
// A plan also names the shard's open hour, which never goes back. An hour is complete when all shards have left it.
package export
