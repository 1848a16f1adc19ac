// Package codes has the tables of the request and response codes of RocketMQ's classic protocol.
//
// Each request code has a [Rule]: the action and the kind of resource that package admission checks, and [Flags] that say, among other
// things, whether the request may be repeated at a new leader. The handlers and the packages auth and proxy all read this one table, so
// they cannot disagree. A code may have a rule and no handler; it is then refused as not supported.
//
// [Refusal] converts the error with which the broker has refused a request into the response that RocketMQ's clients expect.
package codes
