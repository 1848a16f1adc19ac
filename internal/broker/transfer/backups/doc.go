// Package backups defines two records in the cluster's metadata. One describes the latest backup. The other exists if the cluster was
// restored from a backup, and describes the restore.
package backups
