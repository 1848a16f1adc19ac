// Package approval has the environment of a server, and the applications for topics, consumer groups and producer groups. Rules approve an
// application, refuse it or leave it to a reviewer. The outcome is a permit, which each shard's broker enforces by itself.
//
// The broker keeps the permits in memory, and caches the answer with the topic.
package approval
