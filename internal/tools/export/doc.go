// Package export copies a topic into Parquet files, each message exactly once. It is a client of MetaQ or Apache RocketMQ.
//
// The exporter keeps its state next to the Parquet files, as a numbered series of plans for each shard. A plan is a small file that lists
// the offsets of the messages that go into one Parquet file. A plan is created only if its number is unused, so only one of two concurrent
// exporters succeeds. A Parquet file is published after its plan, and before the next plan. A restart therefore checks only the last plan,
// and rewrites that plan's file if the file is missing.
//
// Files are partitioned by hour. A plan also records the hour that the shard's export has reached, which never decreases. An hour is
// complete when all shards have moved past it.
package export
