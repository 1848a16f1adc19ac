// Package breaker holds the delivery to a group whose breaker is open. Its messages wait in their queues, retries included.
package breaker
