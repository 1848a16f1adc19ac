// Package kafkaoracle compares MetaQ with Apache Kafka, which decides what the right response to a request is.
//
// A seed gives a sequence of requests, valid and slightly wrong, in all versions that MetaQ offers. The test sends the sequence to both
// servers and compares the responses field by field. Each difference needs a row in differences_test.go, from which the list in
// docs/reference/kafka.md is made.
//
// By default, Kafka's responses come from a recording, so the test needs no Java. `test/kafka/run long -run Oracle` plays 2,000
// sequences against a running Kafka. With `-record` it renews the recording, which is needed after a change of the generators or of the
// offered versions.
package kafkaoracle
