package server

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/daemon"
)

// Rejoin prepares the data folder of a stopped node to join its cluster, or that cluster's successor, as a new member. It deletes nothing, and
// returns the folder that has the old replicas; "" if the folder was prepared already.
func Rejoin(folder string) (quarantine string, err error) {
	if _, err := daemon.ReadNode(folder); err != nil { // opening would make one
		return "", fmt.Errorf("%s is no data folder of this release: name the --data of a stopped node: %w", folder, err)
	}
	data, err := daemon.OpenData(folder)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, data.Close()) }()
	return RejoinOn(vfs.Default, data.Path)
}

// RejoinOn is [Rejoin] for a folder on any disk. It takes no lock.
func RejoinOn(disk vfs.FS, folder string) (quarantine string, err error) {
	var record noderecord.Record
	_ = daemon.RepairCluster(disk, folder) // an intact record keeps the node to its own cluster
	switch err := daemon.ReadCluster(disk, folder, &record); {
	case errors.Is(err, daemon.ErrClusterDamaged):
		record = noderecord.Record{}
	case err != nil:
		return "", err
	case record.Rejoin != nil:
		return "", nil
	case record.Cluster == "":
		return "", fmt.Errorf("%s belongs to no cluster, so no other node has its data; nothing was changed", folder)
	}
	if quarantine, err = daemon.Quarantine(disk, folder, record.Self.ID); err != nil {
		return "", err
	}
	return quarantine, daemon.WriteCluster(disk, folder, record.Rejoining())
}
