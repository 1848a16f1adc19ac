// Package popreceipt formats and parses the receipt by which a consumer names a popped (leased) message; RocketMQ calls it POP_CK or
// extraInfo. Clients of RocketMQ's classic protocol build the receipt from the answer to a pop:
//
//	start offset, time of the pop, invisible time, revive queue, kind of topic, broker, queue, offset
//
// The invisible time is the duration of the lease. The revive queue is a RocketMQ internal that MetaQ uses only to mark ordered pops. The
// fields are separated by single spaces, and suffice to find the message on any node that has the log.
package popreceipt
