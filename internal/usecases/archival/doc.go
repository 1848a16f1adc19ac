// Package archival has the use cases of the archive, which keeps old messages as objects outside the nodes' logs. It shows what topics take
// on the disks and in the archive, verifies objects, recovers lost entries of their catalog, and settles which copy of a server owns them.
// Package broker/lifecycle/archiving uploads and deletes the objects.
package archival
