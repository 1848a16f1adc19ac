// Package codes has the tables of the classic protocol's request and response codes.
//
// Each request code has a [Rule]: the action and the kind of resource that admission checks, and [Flags] that say, among other things,
// whether the request may be repeated at a new leader. The handlers, the guard and the proxy all read this one table, so they cannot disagree.
// A code may have a rule and no handler; it is then refused as not supported.
//
// [Refusal] turns a refusal of the broker into the answer that RocketMQ's clients expect.
package codes
