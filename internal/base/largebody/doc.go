// Package largebody is the format of a body that is stored apart from its message, in pieces in a topic or in an application's store. It restores
// a body to what its producer sent.
package largebody
