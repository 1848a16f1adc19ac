// Package largebody defines the format of a body that is stored apart from its message, either as pieces in a system topic or in the
// application's own store. The message contains a [Reference] instead, and a [Reader] restores the body that the producer sent.
package largebody
