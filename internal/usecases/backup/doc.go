// Package backup is the server's side of a backup: it chooses where the shards' logs are cut, and hands out their bytes. Package archive stores them.
//
// A backup copies committed frames from each shard's leader. Frames never change, so a later backup appends to an earlier one after it has
// compared the last frame. Views are not copied. Once retention has deleted the start of a log, a backup takes a base: the small store from
// which the views are rebuilt (docs/formats/views.md).
//
// All logs are cut at one time, without stopping any of them. Each leader first says where its log ends and what its clock shows. Then each
// leader moves its end forward to the latest of these times.
package backup
