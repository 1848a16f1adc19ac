// Package isolation records which offsets of a queue belong to open or aborted producer transactions (Kafka's transactions). The view
// producertxn writes that state, and the queue index applies it to readers.
package isolation
