package remoting

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// startWithSignIn starts a server at which a request with codeEcho signs in.
func startWithSignIn(t *testing.T, d driverCase, limit time.Duration) *testServer {
	return start(t, d, Options{SignInRequired: func() bool { return true }, SignInTime: limit}, func(shared *testShared) {
		shared.serve = func(s *Session, c *protocol.Command) {
			if c.Code == codeEcho {
				s.SignIn()
			}
			s.Out = c.Reply(0, "").Append(s.Out)
		}
	})
}

func exchange(t *testing.T, conn net.Conn, code int32, body []byte) net.Conn {
	t.Helper()
	_, err := conn.Write(request(code, 1, body))
	require.NoError(t, err)
	_, err = (&frameReader{conn: conn}).next()
	require.NoError(t, err)
	return conn
}

func TestOnlyAConnectionThatSignsInOutlastsTheTime(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		ts := startWithSignIn(t, d, time.Hour)
		member, stranger := exchange(t, ts.dial(), codeNever, nil), exchange(t, ts.dial(), codeNever, nil)
		var timers []*time.Timer
		set := ts.srv.anonymous
		set.mu.Lock()
		for e := set.all.Front(); e != nil; e = e.Next() {
			timers = append(timers, e.Value.(*anonymousSession).timer)
		}
		set.mu.Unlock()
		exchange(t, member, codeEcho, nil)
		for _, timer := range timers { // the hour is over for both
			timer.Reset(0)
		}
		closedBy(t, stranger)
		exchange(t, member, codeEcho, nil)
		require.EqualValues(t, 1, ts.srv.Stats().Closed["not-signed-in"])

		brief := startWithSignIn(t, d, time.Millisecond)
		_, _ = brief.dial().Write(request(codeNever, 1, nil)) // the connection may be closed already
		eventually(t, func() bool { return brief.srv.Stats().Closed["not-signed-in"] == 1 }, "the timer follows the option")
	})
}

func TestTheOldestAnonymousConnectionGivesWay(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		ts := startWithSignIn(t, d, time.Hour)
		set := ts.srv.anonymous
		set.mu.Lock()
		set.maxSessions, set.maxBytes = 4, 1<<20
		set.mu.Unlock()
		member, oldest := exchange(t, ts.dial(), codeEcho, nil), exchange(t, ts.dial(), codeNever, nil)
		var others []net.Conn
		for range 4 {
			others = append(others, exchange(t, ts.dial(), codeNever, nil))
		}
		closedBy(t, oldest)

		large := make([]byte, 900<<10)
		_, err := others[3].Write(request(codeNever, 1, large)[:len(large)])
		require.NoError(t, err)
		eventually(t, func() bool { return ts.srv.Stats().Partial >= int64(len(large)) }, "the unfinished frame is read")
		exchange(t, others[2], codeNever, nil) // has no large frame, and stays
		require.NoError(t, others[2].Close())
		exchange(t, ts.dial(), codeEcho, large) // a first request with credentials
		closedBy(t, others[3])
		exchange(t, member, codeEcho, make([]byte, 2<<20))
	})
}

func TestAConnectionOfAnotherProtocolIsNoAnonymousSession(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		taken := make(chan net.Conn, 1)
		ts := start(t, d, Options{SignInRequired: func() bool { return true }, SignInTime: time.Hour, HTTP: func(c net.Conn) { taken <- c }})
		_, err := ts.dial().Write([]byte("GET / HTTP/1.1\r\n"))
		require.NoError(t, err)
		defer wait(t, taken).Close()
		set := ts.srv.anonymous
		set.mu.Lock()
		defer set.mu.Unlock()
		require.Zero(t, set.all.Len())
	})
}
