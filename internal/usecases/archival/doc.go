// Package archival has the use cases of the archive, which stores old messages as objects outside the nodes' logs. The use cases report
// the space that topics use on disk and in the archive, verify objects, recover lost catalog entries, and decide which copy of a server
// owns the objects. Package broker/lifecycle/archiving uploads and deletes the objects.
package archival
