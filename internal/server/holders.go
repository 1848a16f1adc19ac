package server

import "github.com/metaqio/metaq/internal/broker"

// routesOf is [broker.Options.Routes].
func (n *Server) routesOf(b *broker.Broker, topic string) (r broker.Routes) {
	r.Queue, r.Adopted = n.queues.Declares(topic)
	r.Bindings = n.forwarder.Unforwarded(b, topic)
	return r
}

// copiedBytes is what the messages of all replicas on this node take beyond their logs.
func (n *Server) copiedBytes() (sum int64) {
	for _, b := range n.Brokers() {
		sum += b.CopiedBytes()
	}
	return sum
}
