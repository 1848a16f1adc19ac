// Package takeover plans the recovery of a cluster that has permanently lost the majority of its nodes. In a takeover, the surviving nodes
// form a new cluster. The plan says which survivor's log each shard continues from, and after which entry the logs of the old and the new
// cluster diverge (the fork). The JSON of its types is part of the on-disk format.
//
// Every survivor computes the same plan from the ends of all survivors' logs. A replica whose log is a prefix of the most complete log
// becomes a Raft voter, and is marked "in doubt": it may lack acknowledged entries. An ordinary Raft election then chooses the replica with
// the most complete log, and the new leader records that messages may have been lost.
package takeover
