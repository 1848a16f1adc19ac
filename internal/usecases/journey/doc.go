// Package journey reconstructs the delivery history of a message in each consumer group.
//
// Nothing extra is recorded while messages flow. A [Journey] is assembled on request from the copies that retries and dead letters leave
// in the log, from offsets and leases, and from client traces if there are any. A journey therefore cannot distinguish an acknowledgement
// from an offset reset past the message, and does not show retries inside a client, such as the retries of ordered consumers.
package journey
