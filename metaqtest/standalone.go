package metaqtest

import (
	"fmt"
	"io"
)

// New starts a server outside a test: in TestMain, an example or a program. The server runs until [Server.Close], logs nothing without the
// option [Logger], and panics where it would fail a test.
func New(options ...Option) *Server { return Start(noTest{}, options...) }

// NewCluster is [New] for a cluster. It runs until [Cluster.Close].
func NewCluster(options ...Option) *Cluster { return StartCluster(noTest{}, options...) }

// noTest stands for the test of a server that has none.
type noTest struct{}

func (noTest) Helper()                           {}
func (noTest) Cleanup(func())                    {}
func (noTest) Output() io.Writer                 { return io.Discard }
func (noTest) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (noTest) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
