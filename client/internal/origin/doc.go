// Package origin decides where a member of a consumer group begins in a queue.
//
// The hard case is "what is sent from now on". Queues become the member's later, maybe much later, and their end at that time would leave out what
// came in between. So an [Origin] notes the ends when the member is made, and commits them for the members that come after it.
package origin
