//go:build !linux || portable

package localcluster

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

var errNeedsLinux = fmt.Errorf("%w: it needs Linux", errors.ErrUnsupported)

func childAttributes() *syscall.SysProcAttr { return nil }

func namespaceAttributes() (*syscall.SysProcAttr, error) { return nil, errNeedsLinux }

func suspend(*os.Process) error { return errNeedsLinux }

func resume(*os.Process) error { return errNeedsLinux }

// loopbackIP returns the only loopback address that macOS has by default.
func loopbackIP() string { return "127.0.0.1" }
