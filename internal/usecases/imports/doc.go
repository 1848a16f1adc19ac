// Package imports is the server's side of an import, which migrates one broker of Apache RocketMQ into one MetaQ shard. The package begins
// an import, takes it through its phases, and finishes or abandons it. The state of an import is a record in the cluster's metadata.
//
// Package tools/importer reads the RocketMQ broker, and sends its messages and offsets. This package authorizes those requests and passes
// them to the shard's leader, where package broker/transfer/importing stores them.
package imports
