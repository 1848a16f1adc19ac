// Command go runs scenarios with the official Go client for classic RocketMQ, against the server that METAQ_NS names.
//
//	go run . [-suite NAME] [-only a,b,…]
//
// A scenario is a function that takes a [rig]. The rig provides unique names, clients that are closed with the scenario, waits with
// deadlines, and checks that abort the scenario. The [suite] runs the scenarios that can share a server in parallel, and then the scenarios
// that restart the server, one at a time. The client's timers are constants (30 seconds for heartbeats and routes, 20 seconds for
// rebalancing), so some scenarios take that long.
package main
