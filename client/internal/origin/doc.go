// Package origin chooses the offset at which a member of a consumer group starts to read a queue.
//
// The hard case is a new group that wants only the messages sent from now on. A queue may be assigned to the member long after the member
// was created, and starting at the queue's end at that time would skip the messages sent in between. So an [Origin] records the queues' end
// offsets when the member is created. The Origin also commits those offsets for the group, so that members that join later start there too.
package origin
