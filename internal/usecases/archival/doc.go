// Package archival administers the archive, which stores old messages as objects outside the nodes' logs. The package reports the space
// that topics use on disk and in the archive, verifies objects, and recovers objects that a shard no longer lists. If several servers run
// on copies of one data folder, only one of them, the owner, may delete objects; this package also changes the owner. Package
// broker/lifecycle/archiving uploads and deletes the objects.
package archival
