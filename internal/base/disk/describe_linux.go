//go:build !portable

package disk

import "golang.org/x/sys/unix"

const zfsMagic = 0x2fc12fc1 // ZFS is not part of Linux, so package unix lacks it

var byMagic = map[uint32]FileSystem{
	unix.EXT4_SUPER_MAGIC:      {Name: "ext4"},
	unix.XFS_SUPER_MAGIC:       {Name: "XFS"},
	unix.NFS_SUPER_MAGIC:       {Name: "NFS", Class: Network},
	unix.SMB_SUPER_MAGIC:       {Name: "SMB", Class: Network},
	unix.SMB2_SUPER_MAGIC:      {Name: "SMB", Class: Network},
	unix.CIFS_SUPER_MAGIC:      {Name: "SMB", Class: Network},
	unix.CEPH_SUPER_MAGIC:      {Name: "CephFS", Class: Network},
	unix.V9FS_MAGIC:            {Name: "9P", Class: Network},
	unix.FUSE_SUPER_MAGIC:      {Name: "FUSE", Class: Network},
	unix.BTRFS_SUPER_MAGIC:     {Name: "Btrfs", Class: CopyOnWrite},
	unix.BCACHEFS_SUPER_MAGIC:  {Name: "bcachefs", Class: CopyOnWrite},
	zfsMagic:                   {Name: "ZFS", Class: CopyOnWrite},
	unix.OVERLAYFS_SUPER_MAGIC: {Name: "overlayfs", Class: Volatile},
	unix.TMPFS_MAGIC:           {Name: "tmpfs", Class: Volatile},
}

// Describe returns the file system of a folder.
func Describe(dir string) (FileSystem, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return FileSystem{}, err
	}
	found := byMagic[uint32(st.Type)]
	found.FreeFiles = -1
	if st.Files > 0 {
		found.FreeFiles = int64(st.Ffree)
	}
	return found, nil
}
