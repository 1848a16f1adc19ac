// Package spooled is a shard's side of available topics. It checks and encodes the sends that a node keeps in its spool, and later stores each of
// them once: every entry with such messages also holds the spool's record, which says how far the spool is stored.
package spooled
