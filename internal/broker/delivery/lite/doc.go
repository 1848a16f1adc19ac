// Package lite serves lite topics: light queues below a parent topic, which each client subscribes by name and receives in order.
//
// Messages, offsets and deliveries are in the log, as light queues and ordered pops. Subscriptions exist only in the leader's memory, and
// the gateway replays them to a new leader. Each subscriber has a list of the lite topics that may have something for it, so a receive looks only at those.
//
// An arrival, an acknowledgement or a timer puts a lite topic on that list. A receive writes one entry for all that it pops.
package lite
