// Package kafkaoracle is a differential test of MetaQ against Apache Kafka, whose responses are taken as correct.
//
// A random seed generates a sequence of valid and slightly invalid requests, in all API versions that MetaQ offers. The test sends the
// sequence to both servers and compares the responses field by field. Each difference needs a row in differences_test.go, from which the
// list in docs/reference/kafka.md is made. A difference that the sequences do not reach has a probe in probes_test.go, which checks only
// that MetaQ still shows it.
//
// By default, Kafka's responses come from a recording, so the test needs no Java. `test/kafka/run long -run Oracle` plays 3,000 sequences
// against a running Kafka. With `-record` it renews the recording, which is needed after a change of the request generators or of the
// offered API versions.
package kafkaoracle
