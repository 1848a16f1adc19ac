// Package missed counts, for good, the messages that were deleted or lost before a consumer group had them. A group's offset shows such a
// gap only until the group has passed it, so the leader stores each gap in a table of the shard.
package missed
