// Package sending checks messages and encodes them for the log. Delayed and half messages go to the topics in which they wait. Other
// features send their copies through it too. After a change of leaders it finds the sends that were stored and not answered ([Service.Earlier]).
package sending
