// Package archivecmd implements `metaq archive`, which shows the status of the archive (old messages in object storage), verifies the
// archive, changes which server owns it, recovers topics from it, and reads its objects without a server.
package archivecmd
