// Package kafkaconfig describes the topic settings of Apache Kafka 4.4: their names, types, defaults and valid values.
//
// It also gives each setting a topic attribute, kafka.NAME, which keeps a value that MetaQ's own attributes cannot express. Package kafka
// decides what a setting does.
package kafkaconfig
