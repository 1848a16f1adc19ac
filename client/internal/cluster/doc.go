// Package cluster is what a client knows of the servers: its connections ([Links]), where topics are ([Routes]), and how each [Broker] did lately.
// It knows nothing of messages and groups.
//
// Goroutines: one for each connection (two to a replicated broker), and one for each topic while the name servers are asked for it, until [Routes.Close].
package cluster
