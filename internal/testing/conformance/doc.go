// Package conformance is the suite of scenarios that the server of every protocol must pass. The scenarios check the broker's behaviour as
// clients see it, independently of the protocol. Only tests import this package.
//
// The tests of a protocol implement [Client] and call [Run]. [RunReplicated] runs the same scenarios on the leader of three replicas, and
// [RunOnGateway] runs them through a follower in a cluster of three shards. [RunOnOneNode] and [RunThroughFollower] are for protocols that
// use package gateway and let the server choose the shard.
//
// A scenario is a method of the type named suite. The method's name begins with Test, and it is in the file of its feature. Each scenario
// sets up and inspects its own broker directly (rig.go), and acts as a client through the protocol server (client.go, requests.go).
// Scenarios run in parallel, so a scenario that depends on time uses its own fake clock. Codes, fields, encodings and the order of
// pipelined requests are tested in the package of each protocol.
package conformance
