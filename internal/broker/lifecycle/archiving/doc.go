// Package archiving uploads the messages of topics that are kept longer than the log, and deletes their objects when they have expired.
//
// Only a shard's leader does so. It announces an object in the log, uploads it, and records it in the log; retention deletes no segment with
// messages that are not recorded. Names end in a random part, so no upload ever replaces an object that a log refers to.
//
// An object is deleted only if this shard's own log names it as expired, or as announced and never recorded. The bucket is never listed, so
// clusters that share it, and restored copies, cannot take each other's objects for orphans. Copies of one data folder have the same log: see owner.go.
//
// An object has the messages of one topic, because topics are deleted and change their retention one by one.
package archiving
