// Package backups has the records in which the control shard notes its newest backup, and the restore that it comes from.
package backups
