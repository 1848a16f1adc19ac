// Package export copies a topic into Parquet files, each message exactly once. It is a client of MetaQ or Apache RocketMQ.
//
// All state is stored in the target location. Each shard has a numbered series of plans. A plan lists the offsets of the messages that go
// into one Parquet file. A plan is created only if its number is unused, so only one of two concurrent exporters succeeds. A file is
// published after its plan, and before the next plan. A restart therefore checks only the last plan, and rewrites that plan's file if the
// file is missing.
//
// Files are partitioned by hour. A plan also records the shard's current hour, which never decreases. An hour is complete when all shards
// have moved past it.
package export
