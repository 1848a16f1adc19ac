//go:build !unix || portable

package bench

import "net"

// A tryWriter would write what a socket takes now. Here a goroutine writes everything.
type tryWriter struct{}

func newTryWriter(net.Conn) *tryWriter { return nil }

func (*tryWriter) write([]byte) (int, error) { return 0, nil }
