// Package archival administers the archive, which stores old messages as objects outside the nodes' logs. The package reports the space
// that topics use on disk and in the archive, verifies objects, and recovers objects that a shard no longer lists. It also decides which
// copy of a server's data folder owns the objects, and so may delete them. Package broker/lifecycle/archiving uploads and deletes the
// objects.
package archival
