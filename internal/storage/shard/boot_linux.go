//go:build !portable

package shard

import (
	"bytes"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// bootOf names the page cache of a folder by the machine's boot and the mount: a volume that was detached has lost it too. It is "" if the kernel does not tell.
func bootOf(dir string) string {
	const mount = unix.STATX_MNT_ID | unix.STATX_MNT_ID_UNIQUE
	var st unix.Statx_t
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil || unix.Statx(unix.AT_FDCWD, dir, 0, mount|unix.STATX_INO, &st) != nil {
		return ""
	}
	return fmt.Sprintf("%s %d %d:%d %d\n", bytes.TrimSpace(id), st.Mnt_id, st.Dev_major, st.Dev_minor, st.Ino)
}
