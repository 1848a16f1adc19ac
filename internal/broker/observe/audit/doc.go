// Package audit keeps a [Trail] of what people and clients have done to a shard. Each [Event] has the user, the address, and the state
// before and after the change. Each [Class] of events has a table of its own on the disk, so that no class displaces another.
//
// Storing events in the shard's log needs a newer version of the on-disk format, which older releases cannot read. So events are stored
// only once a user account or an approval policy (an "environment") exists, or if a cluster already uses that version. Until then, events
// are kept only in memory.
package audit
