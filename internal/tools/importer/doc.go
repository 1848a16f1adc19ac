// Package importer moves a running Apache RocketMQ into MetaQ. It reads the source with package source, and writes through the HTTP API.
//
// It keeps nothing: each step reads how far it has come from the two sides, so any step can be killed and repeated.
package importer
