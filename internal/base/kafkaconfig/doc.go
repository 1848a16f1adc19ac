// Package kafkaconfig describes the topic settings of Apache Kafka 4.4: their names, types, defaults and valid values.
//
// MetaQ stores a topic's configuration as attributes (name-value pairs). If MetaQ's own attributes cannot express the value of the Kafka
// setting NAME, the value is stored in the attribute kafka.NAME, which this package defines. Package kafka implements the effects of the
// settings.
package kafkaconfig
