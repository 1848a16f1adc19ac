// Package code has the error codes of Kafka's protocol that MetaQ answers with.
//
// Clients decide by the code whether to repeat a request, to look up the leader again, or to give up. Most responses have no field for a
// text.
package code
