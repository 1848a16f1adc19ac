// Package cluster keeps a client's knowledge of the servers: its connections ([Links]), the locations of topics ([Routes]), and the recent
// health and latency of each [Broker]. A [Picker] uses that knowledge to choose queues.
//
// A client registers its groups and subscriptions with a broker by a heartbeat, and each connection tracks what has been registered. A
// request that needs a missing registration sends a heartbeat first ([Links.Greet]), so a new consumer does not wait for the next periodic
// heartbeat.
//
// RocketMQ's protocol has two header encodings. The code for sends and pulls encodes its requests itself, with the cheaper binary headers.
// All other requests have JSON headers ([Links.Request]). Pops (receives with a lease) need JSON, because their request codes exceed the 16
// bits of a binary header.
//
// Goroutines: one for each connection (two to a replicated broker), and one for each topic while the name servers are asked for its route,
// until [Routes.Close].
package cluster
