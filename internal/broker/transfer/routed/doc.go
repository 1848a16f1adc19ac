// Package routed implements a shard's side of routing: it stores the copies that bindings make of the messages of other topics.
//
// Every log entry with copies also contains a [Mark] for their source queue and destination topic, which says how far the copies have
// come. A copy that a mark covers is dropped, so any leader of the source may repeat a [Delivery]. Package forwarder sends the deliveries,
// and reads the source through a [Queue].
package routed
