// Package journey tells what has become of a message in each group.
//
// Nothing is recorded for it while messages flow. A journey is pieced together on request, from the copies that retries and
// dead letters leave in the log, from offsets and leases, and from the traces of clients that write any. So it cannot tell an
// acknowledgement from a reset past the message, nor see retries that stay inside a client, as those of ordered consumers do.
package journey
