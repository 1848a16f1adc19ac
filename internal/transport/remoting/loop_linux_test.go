//go:build !portable

package remoting

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// rawConns makes n connections that cost this process nothing but descriptors.
func rawConns(t *testing.T, addr string, n int) (fds []int) {
	t.Helper()
	ap := netip.MustParseAddrPort(addr)
	for range n {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		require.NoError(t, err)
		fds = append(fds, fd)
		require.NoError(t, unix.Connect(fd, &unix.SockaddrInet4{Port: int(ap.Port()), Addr: ap.Addr().As4()}))
	}
	return fds
}

func heapInUse() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

func TestIdleConnectionsKeepNothing(t *testing.T) {
	const n = 2000
	ts := start(t, driverCases[0], Options{})
	frame := request(codeEcho, 0, nil)
	var total, before int64
	for range 2 { // the first round fills what the loop keeps for everybody
		before = heapInUse()
		fds := rawConns(t, ts.addr, n)
		defer func() {
			for _, fd := range fds {
				unix.Close(fd)
			}
		}()
		for _, part := range [][]byte{frame[:20], frame[20:]} { // what half a frame takes must be given back
			for _, fd := range fds {
				unix.Write(fd, part)
			}
			total += int64(n * len(part))
			ts.arrived(total)
		}
	}
	ts.mu.Lock()
	ts.seen = nil // the test's own
	ts.mu.Unlock()
	each := (heapInUse() - before) / n
	t.Logf("%d bytes a connection, of which %d are the session", each, unsafe.Sizeof(Session{}))
	require.Less(t, each, int64(1<<10))
}

func TestNoDescriptorIsLeft(t *testing.T) {
	count := func() int {
		entries, err := os.ReadDir("/proc/self/fd")
		require.NoError(t, err)
		return len(entries)
	}
	overDrivers(t, func(t *testing.T, d driverCase) {
		warm, err := net.Listen("tcp", "127.0.0.1:0") // the runtime opens its poller once
		require.NoError(t, err)
		warm.Close()
		before := count()
		t.Run("connections", func(t *testing.T) {
			ts := start(t, d, Options{HTTP: func(c net.Conn) { c.Close() }})
			for i := range 100 {
				switch conn := ts.dial(); i % 5 {
				case 0: // closed when the test ends
				case 1:
					conn.Write([]byte("GET / HTTP/1.1\r\n"))
				case 2:
					conn.Write([]byte{0xFF, 0, 0, 0, 0, 0, 0, 0})
				case 3:
					conn.Write(append(request(codeNever, 1, nil), 0))
				case 4:
					conn.Write(request(codePanic, 1, nil))
					conn.Close()
				}
			}
			eventually(t, func() bool { return ts.srv.Stats().Listeners[0].Accepted == 100 }, "accepted")
		})
		eventually(t, func() bool { return count() <= before }, "every descriptor is closed")
	})
}

// Several sessions have one driver only in an event loop.
func TestFlushAnswersOtherSessions(t *testing.T) {
	var parked []flushAnswer
	ts := start(t, driverCases[0], Options{}, func(w *testShared) {
		w.serve = func(s *Session, c *protocol.Command) { parked = append(parked, flushAnswer{s, c.Reply(0, "")}) }
		w.onFlush = func(*testWorker) {
			if len(parked) < 3 {
				return
			}
			for _, p := range parked {
				p.s.Touched()
				p.s.Out = p.c.Append(p.s.Out)
			}
			parked = nil
		}
	})
	var wg sync.WaitGroup
	for range 3 {
		c := ts.client()
		wg.Go(func() {
			_, err := c.Call(context.Background(), &protocol.Command{})
			if err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}

func TestARoundGivesEachSessionOneTurn(t *testing.T) {
	reached, goOn := make(chan struct{}, 1), make(chan struct{})
	order := make(chan int32, 20)
	ts := start(t, driverCases[0], Options{PassAnswers: 1}, func(w *testShared) {
		w.serve = func(s *Session, c *protocol.Command) {
			if c.Opaque == 1 { // until all others have sent theirs
				reached <- struct{}{}
				<-goOn
			}
			order <- c.Opaque
			s.Out = c.Reply(0, "").Append(s.Out)
		}
	})
	send := func(r *frameReader, opaques ...int32) {
		var frames []byte
		for _, o := range opaques {
			frames = append(frames, request(codeEcho, o, nil)...)
		}
		_, err := r.conn.Write(frames)
		require.NoError(t, err)
	}
	take := func(r *frameReader, n int) {
		for range n {
			_, err := r.next()
			require.NoError(t, err)
		}
	}
	var conns [3]frameReader
	for i := range conns {
		conns[i].conn = ts.dial()
		send(&conns[i], 0) // so that the loop has it
		take(&conns[i], 1)
	}
	send(&conns[0], 1, 2, 3)
	wait(t, reached)
	send(&conns[1], 11, 12, 13, 14, 15)
	send(&conns[2], 21)
	goOn <- struct{}{}
	take(&conns[0], 3)
	take(&conns[1], 5)
	take(&conns[2], 1)
	close(order)
	var got []int32
	for o := range order {
		got = append(got, o)
	}
	require.Equal(t, []int32{0, 0, 0, 1, 2, 11, 21, 3, 12, 13, 14, 15}, got)
}

func TestALaggingPeerIsServedBetweenTheReadsOfOthers(t *testing.T) {
	const producers, requests = 3, 100
	held, goOn := make(chan struct{}), make(chan struct{})
	var conns [1 + producers]net.Conn
	var mu sync.Mutex
	var between []int // bytes of the producers that were served before each request of the consumer
	served, total := 0, 0
	ts := start(t, driverCases[0], Options{}, func(shared *testShared) {
		shared.serve = func(s *Session, c *protocol.Command) {
			if string(c.Body) == "hold" {
				held <- struct{}{}
				<-goOn
			}
			mu.Lock()
			defer mu.Unlock()
			switch {
			case c.Code == codeNever:
				served, total = served+len(c.Body), total+len(c.Body)
			case len(c.Body) > 0 && total < producers*requests*500:
				s.Behind()
				between, served = append(between, served), 0
				_, _ = conns[0].Write(request(codeEcho, 1, []byte("next"))) // the test fails if the request does not come
			}
			s.Out = c.Reply(0, "").Append(s.Out)
		}
	})
	for i := range conns {
		conn := exchange(t, ts.dial(), codeEcho, nil)
		mu.Lock()
		conns[i] = conn
		mu.Unlock()
	}
	_, err := conns[0].Write(request(codeEcho, 1, []byte("hold")))
	require.NoError(t, err)
	<-held
	for _, conn := range conns[1:] {
		_, err := conn.Write(bytes.Repeat(request(codeNever, 2, make([]byte, 500)), requests))
		require.NoError(t, err)
	}
	goOn <- struct{}{}
	for _, conn := range conns[1:] {
		r := &frameReader{conn: conn}
		for range requests {
			_, err := r.next()
			require.NoError(t, err)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	require.Equal(t, requests*500, slices.Max(between), "one producer at a time, and all that it has sent")
}
