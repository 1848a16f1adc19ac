// Package cluster is what a client knows of the servers: its connections ([Links]), where topics are ([Routes]), and how each [Broker] did lately.
// A [Picker] uses that to choose queues.
//
// Each connection tracks which groups and subscriptions its broker has seen. A request that needs them sends a heartbeat first ([Links.Greet]), so a
// new consumer starts immediately and does not wait for the next periodic heartbeat.
//
// Sends and pulls write their own requests, with the cheaper binary headers. All other requests have JSON headers ([Links.Request]). Pops
// need JSON, because their request codes exceed the 16 bits of a binary header.
//
// Goroutines: one for each connection (two to a replicated broker), and one for each topic while the name servers are asked for it, until [Routes.Close].
package cluster
