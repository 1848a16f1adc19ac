// Package sending checks messages and encodes them for the log. Delayed messages and half messages (those of open transactions) go to the
// system topics in which they wait. Other features also use this package to store copies, such as retries. After a change of leader, the
// package finds the sends that were stored but not answered ([Service.Earlier]).
//
// The search for unanswered sends compares topic, body and properties, so earlier.go must list every property that sending adds or removes.
//
// Each stored message carries the properties that the broker adds, although their values are constant. Leaving out those 62 bytes would
// gain 6 to 7 % with bodies of 100 bytes, but every reader would have to put them back.
package sending
