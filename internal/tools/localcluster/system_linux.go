//go:build !portable

package localcluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"syscall"
)

func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

// namespaceAttributes are those of a child in a new network namespace.
func namespaceAttributes() (*syscall.SysProcAttr, error) {
	attributes := childAttributes()
	attributes.Cloneflags = syscall.CLONE_NEWNET
	return attributes, nil
}

func suspend(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }

func resume(p *os.Process) error { return p.Signal(syscall.SIGCONT) }

func loopbackIP() string {
	return fmt.Sprintf("127.%d.%d.%d", 1+rand.N(250), rand.N(250), 1+rand.N(250))
}
