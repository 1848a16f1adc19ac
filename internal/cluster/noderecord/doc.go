// Package noderecord defines the [Record] that a node keeps in its data folder: its identity, its cluster, the other nodes, its replicas,
// and the elections in which a shard may have lost acknowledged messages. The record's JSON is part of the on-disk format and of the
// protocol between nodes. The caller reads and writes the file.
package noderecord
