// Package lite serves lite topics. A lite topic is a light queue below a parent topic; clients subscribe to it by name and receive it in
// order.
//
// Messages, offsets and deliveries are in the log, as light queues and ordered pops. Subscriptions exist only in the leader's memory, and
// the gateway replays them to a new leader. Each subscriber has a list of the lite topics that may have messages for it, so a receive
// examines only those topics.
//
// A new message, an acknowledgement or a timer puts a lite topic on that list. A receive writes one log entry for all that it pops.
package lite
