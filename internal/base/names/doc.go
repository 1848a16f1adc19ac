// Package names converts between the names of topics and groups that users see and the names that are stored.
//
// Stored names may contain only the characters that RocketMQ allows, which exclude the dot. Kafka's topic names may contain dots but no
// vertical bars, so a dot is stored as "|". Kafka's group names may contain any character, so characters that RocketMQ does not allow are
// escaped as in a URL. Converting a name that is already in the stored form leaves the name unchanged.
//
// The names of light queues (RocketMQ's queues that only index messages of another topic) and of their groups may contain both dots and
// bars, and are therefore never converted.
package names
