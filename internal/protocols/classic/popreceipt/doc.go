// Package popreceipt is the text of a receipt (POP_CK, extraInfo), which classic clients make of the answer to a pop:
//
//	start offset, time of the pop, invisible time, revive queue, kind of topic, broker, queue, offset
//
// with single spaces between them. It has all that is needed to find the message wherever the log is.
package popreceipt
