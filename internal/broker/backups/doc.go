// Package backups has the record in which the control shard notes its newest backup.
package backups
