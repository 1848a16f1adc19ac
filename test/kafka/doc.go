// Package kafka tests MetaQ with real Kafka clients and tools. The same scenarios also run against Apache Kafka, which validates their
// expectations. The tests have the build tag kafka; the script ./run fetches the clients and starts the tests.
package kafka
