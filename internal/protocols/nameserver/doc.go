// Package nameserver implements RocketMQ's name server, which tells clients which brokers have a topic. Brokers of both MetaQ and Apache
// RocketMQ can register with it. The package also registers a local broker with other name servers.
//
// A [Server] keeps the route table: the topics and queue counts of each broker, and the broker's addresses. The server has no ports of its
// own. The code that reads connections passes requests to [Server.Serve], and reports ended connections to [Server.Closed]. Brokers
// register every 30 s. A broker is removed after 120 s of silence, or when its connection ends.
//
// The broker of the same process ([Server.SetLocal]) does not register. That broker reports each change of a topic
// ([Server.LocalTopicChanged]) before it answers the request that made the change, so a client that has the answer always gets the new
// route. In a route, that broker has the address by which the asking client has reached this process.
//
// The name server's key-value configuration (the queue lists of ordered topics, and values set by administrators) is in one small file,
// which is rewritten for each change. A cluster keeps this configuration in the broker's log instead. The route table lives only in memory,
// and registrations rebuild it.
//
// A [Registrar] registers a local broker with other name servers: at the start, after each change, and every 30 s. It unregisters the
// broker at the end.
//
// Name servers do not talk to each other. In a MetaQ cluster, the function Options.Share replicates configuration changes to all nodes.
// This package has no client sessions, no permissions and no counterpart of RocketMQ's controller.
//
// Brokers send registrations from several threads, so an older one can overtake a newer one. Each topic therefore remembers the version
// number of the registration that set it, and an older version from the same connection does not replace the topic. Apache's name server
// takes the last registration to arrive, and serves the old settings until the broker's next full registration.
//
// [Server.Run] removes brokers that have stopped registering. It also notifies the replicas of a RocketMQ broker when the smallest broker
// ID among them changes, as when the master (ID 0) fails. [Registrar.Run] has one goroutine for each name server.
package nameserver
