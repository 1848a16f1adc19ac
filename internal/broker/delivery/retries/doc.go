// Package retries redelivers the messages that a consumer group has failed to process, through the group's retry topic. After the last
// attempt it moves a message to the group's dead letters. It also resends dead letters, and keeps consumers' failure reports.
package retries
