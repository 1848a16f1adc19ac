// Package nameserver tells clients where topics are: it is the RocketMQ name server, for our own brokers and Apache's, and the
// registration of our broker with other name servers.
//
// A Server holds the route table: which broker has which topic with how many queues, and by which addresses a broker is reached. It has no
// ports of its own; whoever reads connections gives it their requests (Serve) and tells it when a connection ends (Closed). Brokers register
// with it and repeat that every 30 s; who stays silent for 120 s, or whose connection ends, is forgotten.
//
// The broker of the same process (SetLocal) does not register. It says what changed (LocalTopicChanged) before it answers who asked for the
// change, so a route is never older than that answer. Its address is the one by which the asking client reached this process,
// found anew for each request.
//
// The KV configuration (order of ordered topics, and what administrators put there) is in one small file, written anew for each change; a
// cluster keeps it in the broker's log. The table itself lives in memory; brokers bring it back.
//
// A Registrar registers a local broker with other name servers: at the start, after each change, and every 30 s; and takes it off at the end.
//
// Name servers do not know each other, and those of a cluster share only what Options.Share stores.
// There are no clients' sessions, no permissions, and no controller here.
//
// Brokers send registrations from several threads, and an older one can overtake a newer one. A topic remembers the data version it came
// with, and one with an older version from the same connection does not replace it. Apache's name server takes what comes last, and serves
// the old settings until the broker's next full registration.
//
// Server.Run scans for silent brokers and sends notices about changed minimum broker ids; Registrar.Run has one
// goroutine a name server.
package nameserver
