// Package absentees keeps the messages of subscriptions that are away while the rest of their consumer group goes on.
//
// The members of a group that have the same subscriptions are a subgroup, with offsets of its own (see package clients). The connected
// subgroups pass over what only an absent one wants. So the leader follows them through each queue with the filter of the absent subgroup,
// and moves the offset of that subgroup up to the first such message. A subgroup that misses nothing therefore holds nothing on the disk.
// One that returns goes on at the first message that it has missed.
//
// A subgroup ends after the setting group-absence-time, and what it has missed is then counted as lost. It ends sooner if it has missed
// nothing, and the connected members want all that it wants, as after most deployments. Members that pop have one offset for the whole
// group, so what their subgroup has missed is lost also if the subgroup returns.
package absentees
