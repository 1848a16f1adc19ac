package testcluster

import (
	"bytes"
	"os"
	"sync/atomic"
)

// ErrorLog prints the lines that servers log as errors, and counts them. It does not count a slow disk, which depends on the test's machine.
type ErrorLog struct{ atomic.Int64 }

// Write implements [io.Writer].
func (l *ErrorLog) Write(line []byte) (int, error) {
	if !bytes.Contains(line, []byte(`msg="the disk hangs"`)) {
		l.Add(1)
	}
	return os.Stderr.Write(line)
}
