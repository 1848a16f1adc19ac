package cluster_test

import (
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// moveAway puts nodes of [bridge] on a bridge of their own, a round trip away from the others and from the clients. This process holds the frames
// back, because not every kernel has netem.
func (g group) moveAway(t *testing.T, roundTrip time.Duration) {
	run(t, "ip", "link", "add", "name", "far", "up", "arp", "off", "type", "bridge")
	var ends []*os.File
	for _, hub := range []string{localcluster.Bridge, "far"} {
		run(t, "ip", "link", "add", "name", hub+"-port", "up", "master", hub, "type", "veth", "peer", "name", hub+"-line")
		run(t, "ip", "link", "set", hub+"-line", "arp", "off", "up")
		ends = append(ends, openFrames(t, hub+"-line"))
	}
	for _, n := range g {
		run(t, "ip", "link", "set", n.namespace.Link, "master", "far")
	}
	go delayFrames(ends[0], ends[1], roundTrip/2)
	go delayFrames(ends[1], ends[0], roundTrip/2)
}

// openFrames reads and writes the frames of an interface, with the header that keeps the kernel's offloads intact.
func openFrames(t *testing.T, name string) *os.File {
	const allProtocols = unix.ETH_P_ALL << 8 // in network byte order
	device, err := net.InterfaceByName(name)
	require.NoError(t, err)
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	require.NoError(t, unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1))
	require.NoError(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 8<<20))
	require.NoError(t, unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: allProtocols, Ifindex: device.Index}))
	f := os.NewFile(uintptr(fd), name)
	t.Cleanup(func() { f.Close() })
	return f
}

// delayFrames passes frames on until from is closed.
func delayFrames(from, to *os.File, delay time.Duration) {
	type frame struct {
		due   time.Time
		bytes []byte
	}
	line := make(chan frame, 1<<14)
	defer close(line)
	go func() {
		for f := range line {
			<-time.After(time.Until(f.due))
			to.Write(f.bytes) // TCP repeats a lost one
		}
	}()
	for b := make([]byte, 128<<10); ; {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		line <- frame{time.Now().Add(delay), slices.Clone(b[:n])}
	}
}
