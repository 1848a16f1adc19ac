// Package backups defines the records in which the control shard stores the status of the cluster's latest backup, and the restore that the
// cluster was created from.
package backups
