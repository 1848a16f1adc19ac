// Package importer moves a running Apache RocketMQ into MetaQ. It reads the source with package source, and writes through the HTTP API.
//
// It keeps nothing: each step reads how far it has come from the two sides, so any step can be killed and repeated.
//
// The source is read by the classic protocol, and each of its brokers is written to a shard of the same name. Package importing is the
// shard's side.
package importer
