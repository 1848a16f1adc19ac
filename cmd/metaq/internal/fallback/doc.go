// Package fallback changes topics and groups with RocketMQ's own requests. The commands use it for servers that lack MetaQ's administration
// API: Apache RocketMQ, older MetaQ releases, and independent brokers that share a name server.
package fallback
