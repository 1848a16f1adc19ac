// Package largebody defines the format of a large message body that is stored outside its message, either as pieces in a system topic or in
// the application's own storage. The message contains a [Reference] instead of the body, and a [Reader] restores the body that the producer
// sent.
package largebody
