// Package takeover describes how the survivors of a disaster leave their cluster and become a new one: whose log each shard keeps, and where the
// history has forked. Its JSON is part of the on-disk format.
package takeover
