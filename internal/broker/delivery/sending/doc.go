// Package sending checks messages and encodes them for the log. Delayed and half messages go to the topics in which they wait. Other
// features send their copies through it too. After a change of leaders it finds the sends that were stored and not answered ([Service.Earlier]).
//
// That search compares topic, body and properties, so earlier.go must list every property that sending adds or removes.
//
// Each record carries the broker's constant properties. Leaving out those 62 bytes gains 6 to 7 % with bodies of 100 bytes, but every
// reader would have to put them back.
package sending
