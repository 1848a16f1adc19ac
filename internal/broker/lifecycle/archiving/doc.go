// Package archiving uploads messages to object storage (the archive), for topics that keep their messages longer than the shard's log on
// disk does. It also deletes expired objects.
//
// Only a shard's leader uploads and deletes. The leader announces an object in the log, uploads the object, and then records the completed
// upload in the log. Retention deletes a log segment only after the upload of its messages is recorded. Object names end in a random part,
// so an upload never replaces an object that a log refers to.
//
// An object is deleted only if this shard's own log lists the object as expired, or as announced but never recorded. Deletion never lists
// the bucket, so clusters that share a bucket, and restored copies, cannot mistake each other's objects for orphans. Servers that run on
// copies of one data folder have the same log, and so list the same objects. A file in the archive therefore names one of these servers as
// the owner, and only the owner may delete: see owner.go.
//
// An object contains the messages of a single topic, because topics are deleted, and change their retention, independently.
package archiving
