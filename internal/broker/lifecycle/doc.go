// Package lifecycle groups the broker's packages that decide how long messages stay and where: retention, compaction, the archive in object
// storage, and the resizing of topics.
package lifecycle
