// Package sending checks messages and encodes them for the log. Delayed and half messages go to the system topics in which they wait. Other
// features also use this package to store copies, such as retries. After a change of leader it finds the sends that were stored but not
// answered ([Service.Earlier]).
//
// That search compares topic, body and properties, so earlier.go must list every property that sending adds or removes.
//
// Each record carries the broker's constant properties. Leaving out those 62 bytes would gain 6 to 7 % with bodies of 100 bytes, but every
// reader would have to put them back.
package sending
