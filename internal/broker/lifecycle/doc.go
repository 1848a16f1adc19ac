// Package lifecycle is the folder of the part of the broker that decides how long messages stay and where: retention, compaction, the
// archive, and the resizing of topics.
package lifecycle
