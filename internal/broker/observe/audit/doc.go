// Package audit keeps a [Trail] of the latest changes that people have made to a shard. Each [Event] has the user, the address, and the
// state before and after the change.
//
// Events are stored in the log once a user or an approval policy (an "environment") exists. A cluster also stores them if its version of
// the data format already allows that. Until then, events are kept only in memory, so that the format of the data folder does not change.
package audit
