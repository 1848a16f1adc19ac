// Package names converts between the names of topics and groups that people know and the names that are stored.
//
// Stored names have RocketMQ's alphabet, which lacks the dot. Kafka's topics lack the vertical bar, so a dot is stored as a bar.
// Kafka's groups may have any character, and the others are escaped as in a URL. A stored name is valid input and converts to itself.
// Light queues and their groups may have both dots and bars, so their names are never converted.
package names
