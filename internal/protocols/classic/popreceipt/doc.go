// Package popreceipt formats and parses the receipt of a popped message (POP_CK, extraInfo). Classic clients build it from the answer to a
// pop:
//
//	start offset, time of the pop, invisible time, revive queue, kind of topic, broker, queue, offset
//
// The fields are separated by single spaces. They suffice to find the message on any node that has the log.
package popreceipt
