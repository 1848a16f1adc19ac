// Package importer migrates a running Apache RocketMQ cluster to MetaQ. It reads RocketMQ over its classic protocol with package source,
// and writes to MetaQ through the HTTP API.
//
// The importer is stateless: each step reads its progress from the source and the target, so any step can be killed and repeated.
//
// Each source broker is copied to a shard of the same name. Package broker/transfer/importing implements the shard's side of an import.
package importer
