// Package streaming runs Kafka Streams, Kafka Connect with Debezium, Flink and Spark against a real server. The script ./run builds their
// jobs and starts the tests, which have the build tag streaming.
package streaming
