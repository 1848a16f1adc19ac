// Package graph has the exchanges and bindings of a cluster, and finds the topics to which they lead a message.
//
// Exchanges and bindings are records of the control shard. Each node compiles its replica of them into a [Graph], one changed record at a
// time. A direct exchange looks a routing key up in a map, and a topic exchange in a trie of patterns, so their cost does not grow with the
// number of bindings. The bindings of a headers exchange, of a selector exchange and of a topic are tried one by one, and have lower limits.
package graph
