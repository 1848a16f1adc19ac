package disk

import (
	"errors"
	"syscall"
)

const maxInterruptions = 1000

// Retry repeats a call that a signal has interrupted. FUSE and CIFS return EINTR for the Go runtime's own signals, and Pebble's vfs passes it on.
func Retry(call func() error) (err error) {
	for range maxInterruptions {
		if err = call(); !errors.Is(err, syscall.EINTR) {
			break
		}
	}
	return err
}
