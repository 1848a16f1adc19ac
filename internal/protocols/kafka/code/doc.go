// Package code has the error codes of Kafka's protocol that MetaQ answers with.
//
// A client decides by the code whether to retry a request, to look up the leader again, or to fail. Most Kafka responses have no field for
// an error message.
package code
