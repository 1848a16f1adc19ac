// Package archivecmd implements `metaq archive`, which shows the status of the message archive, verifies it, changes its owner, recovers
// topics from it, and reads its objects without a server.
package archivecmd
