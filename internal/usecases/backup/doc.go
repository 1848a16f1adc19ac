// Package backup is the server's side of a backup: it chooses where the shards' logs are cut, and hands out their bytes. Package archive stores them.
package backup
