//go:build !portable

package doctor

import "golang.org/x/sys/unix"

// clockSynchronized asks the kernel whether something keeps its clock in step.
func clockSynchronized() (synced, known bool) {
	var t unix.Timex
	if _, err := unix.Adjtimex(&t); err != nil {
		return false, false
	}
	return t.Status&unix.STA_UNSYNC == 0, true
}
