// Package pulling serves consumers that read a queue from an offset of their choice, and decides whose commits count.
//
// An offset that is committed with a pull is visible at once, and joins a log entry within about 5 ms. A pull that has waited, for messages
// or for the disk, has its permissions and its queue lock checked again before it gets anything.
//
// A waiting pull is answered at once, also in a busy topic. One iteration of an event loop already gathers many messages, so a delay would
// only add latency.
package pulling
