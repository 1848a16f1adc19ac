// Package origin decides at which offset a member of a consumer group starts in a queue.
//
// The hard case is "messages sent from now on". A queue may be assigned to the member much later, and starting at its end then would skip
// the messages sent in between. So an [Origin] records the end offsets when the member is created, and commits them for later members.
package origin
