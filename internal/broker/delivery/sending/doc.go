// Package sending checks messages and encodes them for the log. Delayed messages and half messages (those of open transactions) go to the
// system topics in which they wait. Other features also use this package to store copies, such as retries. After a change of leader, the
// package finds the sends that the former leader stored but did not answer, so that a repeated send is not stored twice
// ([Service.Earlier]).
//
// The search for unanswered sends compares topic, body and properties, so earlier.go must list every message property that the broker adds
// or removes, for the comparison to ignore.
//
// The broker adds some properties with constant values to each message, and stores them with every message. Omitting those 62 bytes would
// improve performance by 6 to 7 % with bodies of 100 bytes, but every reader would have to add the properties again.
package sending
