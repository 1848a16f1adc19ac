// Package backups defines the records in the cluster's metadata that describe the latest backup and, if the cluster was restored from a
// backup, that restore.
package backups
