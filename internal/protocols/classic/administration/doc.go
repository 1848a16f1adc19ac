// Package administration serves the requests of RocketMQ's classic protocol that may block: the administration of topics, groups, users and
// settings, the reports that tools show, and the look-ups of client libraries. Package classic authorizes a request first, and calls
// [Service.Serve] with a copy of the request, outside the event loop. table.go names the handler of each request code.
//
// One shard, the control shard, keeps topics, groups, users and settings for all shards. The service of any other shard therefore forwards
// the requests with the flag [codes.Shared] to [Service.ServeShared] at the control shard's leader.
package administration
