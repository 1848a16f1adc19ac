package doctor

import (
	"fmt"

	"golang.org/x/sys/windows"
)

func kernelRelease() (string, error) {
	v := windows.RtlGetVersion()
	return fmt.Sprintf("%d.%d.%d", v.MajorVersion, v.MinorVersion, v.BuildNumber), nil
}

// openFileLimit returns the fixed number of handles that a process may have.
func openFileLimit() (uint64, error) { return 1 << 24, nil }
