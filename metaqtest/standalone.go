package metaqtest

import (
	"fmt"
	"io"
)

// New starts a server outside a test: in TestMain, an example or a program. The server runs until [Server.Close], logs nothing without the
// option [Logger], and panics where it would fail a test.
func New(options ...Option) *Server { return Start(standaloneTB{}, options...) }

// NewCluster is [New] for a cluster. It runs until [Cluster.Close].
func NewCluster(options ...Option) *Cluster { return StartCluster(standaloneTB{}, options...) }

// standaloneTB is the TB of a server that runs outside a test. It discards output and panics on failures.
type standaloneTB struct{}

func (standaloneTB) Helper()                           {}
func (standaloneTB) Cleanup(func())                    {}
func (standaloneTB) Output() io.Writer                 { return io.Discard }
func (standaloneTB) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (standaloneTB) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
