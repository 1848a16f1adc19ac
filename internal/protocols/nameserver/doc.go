// Package nameserver implements RocketMQ's name server, which tells clients which brokers have a topic. It serves MetaQ's brokers and
// Apache's. The package also registers a local broker with other name servers.
//
// A [Server] keeps the route table: the topics and queue counts of each broker, and the broker's addresses. The server has no ports of its
// own. The code that reads connections passes requests to [Server.Serve], and reports ended connections to [Server.Closed]. Brokers
// register every 30 s. A broker is removed after 120 s of silence, or when its connection ends.
//
// The broker of the same process ([Server.SetLocal]) does not register. It reports each change ([Server.LocalTopicChanged]) before it
// answers the request that made the change, so a route is never older than that answer. Its address is determined for each request, as the
// address by which the client has reached this process.
//
// The KV configuration (the queue lists of ordered topics, and values set by administrators) is in one small file, which is rewritten for
// each change; a cluster keeps it in the broker's log. The route table lives only in memory, and registrations rebuild it.
//
// A [Registrar] registers a local broker with other name servers: at the start, after each change, and every 30 s. It unregisters the
// broker at the end.
//
// Name servers do not know each other, and those of a cluster share only the changes that Options.Share replicates. This package has no
// client sessions, no permissions and no counterpart of RocketMQ's controller.
//
// Brokers send registrations from several threads, so an older one can overtake a newer one. Each topic therefore remembers the version
// number of the registration that set it, and an older version from the same connection does not replace the topic. Apache's name server
// takes the last one to arrive, and serves the old settings until the broker's next full registration.
//
// [Server.Run] scans for silent brokers, and notifies the replicas of a RocketMQ broker when the smallest broker ID among them changes.
// [Registrar.Run] has one goroutine for each name server.
package nameserver
