// Package sending checks messages and encodes them for the log. Delayed and half messages go to the topics in which they wait. Other
// features send their copies through it too.
package sending
