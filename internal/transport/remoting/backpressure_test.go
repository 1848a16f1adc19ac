package remoting

import (
	"context"
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Twenty peers ask for more than there may be in memory, and take nothing at first. What is made for them is bounded, small answers go on, and in the end
// everybody has everything.
func TestLargeAnswersWaitForRoom(t *testing.T) {
	const peers, requests, size, limit = 20, 8, 1 << 20, 4 << 20
	overDrivers(t, func(t *testing.T, d driverCase) {
		var answer func(s *Session, reply *protocol.Command)
		answer = func(s *Session, reply *protocol.Command) {
			if reply.Opaque == 0 {
				s.Out = reply.Append(s.Out)
				return
			}
			if !s.ReserveOutput(size) {
				s.Later(func() { answer(s, reply) })
				return
			}
			reply.Body = make([]byte, size)
			s.Out = reply.Append(s.Out)
		}
		ts := start(t, d, Options{MaxTotalOut: limit}, func(shared *testShared) {
			shared.serve = func(s *Session, c *protocol.Command) { answer(s, c.Reply(0, "")) }
		})
		var conns []net.Conn
		for range peers {
			conn := ts.dial()
			conns = append(conns, conn)
			for i := range requests {
				_, err := conn.Write(request(codeBig, int32(i+1), nil))
				require.NoError(t, err)
			}
		}
		eventually(t, func() bool { return ts.srv.Stats().Pending >= limit }, "there is no room")
		small := ts.dial()
		_, err := small.Write(request(codeEcho, 0, nil))
		require.NoError(t, err)
		r := frameReader{conn: small}
		_, err = r.next()
		require.NoError(t, err)
		got := make(chan error, peers)
		for _, conn := range conns {
			go func() {
				r := frameReader{conn: conn}
				for range requests {
					if c, err := r.next(); err != nil || len(c.Body) != size {
						got <- fmt.Errorf("not the answer: %w", err)
						return
					}
				}
				got <- nil
			}()
		}
		for range conns {
			require.Less(t, ts.srv.Stats().Pending, int64(limit+8*size)) // an answer for each thread beyond it, and what memory is rounded up to
			require.NoError(t, wait(t, got))
		}
		eventually(t, func() bool { return ts.srv.Stats().Pending == 0 }, "nothing is left")
	})
}

// A peer has sent three requests at once, and takes its first answer slowly; the server stops meanwhile. All three were read, so all are answered.
func TestShutdownAnswersWhatWaitsBehindLargeAnswers(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		ts := start(t, d, Options{}, func(shared *testShared) {
			shared.serve = func(s *Session, c *protocol.Command) {
				reply := c.Reply(0, "")
				if c.Opaque == 0 {
					reply.Body = make([]byte, 16<<20)
				}
				s.Out = reply.Append(s.Out)
			}
		})
		conn := ts.dial()
		_, err := conn.Write(append(append(request(codeBig, 0, nil), request(codeEcho, 1, nil)...), request(codeEcho, 2, nil)...))
		require.NoError(t, err)
		eventually(t, func() bool { return ts.srv.Stats().Pending > 0 }, "the first answer waits")
		shut := make(chan error, 1)
		go func() { shut <- ts.srv.Shutdown(context.Background()) }()
		eventually(t, func() bool { _, err := net.Dial("tcp", ts.addr); return err != nil }, "it stops")
		r := frameReader{conn: conn}
		for i := range 3 {
			c, err := r.next()
			require.NoError(t, err)
			require.EqualValues(t, i, c.Opaque)
		}
		conn.Close()
		require.NoError(t, wait(t, shut))
	})
}

// Some descriptors are the disk's, however few there are.
func TestConnectionsLeaveFilesForTheDisk(t *testing.T) {
	for files, disk := range map[int]int{0: 0, 200: 100, 1024: 512, 4096: 1024, 65536: 8192} {
		require.Equal(t, disk, diskFiles(files), files)
	}
}
