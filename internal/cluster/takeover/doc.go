// Package takeover describes how the survivors of a disaster leave their cluster and become a new one: whose log each shard keeps, and
// where the history has forked. The JSON of its types is part of the on-disk format.
//
// Every survivor computes the same plan from the ends of all survivors' logs. The replicas whose logs are prefixes of the best one become
// voters in doubt, which are voters that may lack acknowledged entries. An ordinary Raft election therefore chooses the best log, and the
// new leader records the possible loss.
package takeover
