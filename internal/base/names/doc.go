// Package names converts between the names of topics and groups that users see and the names that are stored.
//
// Stored names use RocketMQ's alphabet, which lacks the dot. Kafka's topic names lack the vertical bar, so a dot is stored as a bar.
// Kafka's group names may contain any character, so characters outside the alphabet are escaped as in a URL. A stored name is valid input
// and converts to itself. Light queues (RocketMQ's index-only queues) and their groups may have both dots and bars, so their names are
// never converted.
package names
