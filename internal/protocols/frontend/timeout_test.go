package frontend

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
)

func TestATimeoutIsLoggedWithItsCause(t *testing.T) {
	type scene struct {
		client net.Conn
		server *Conn
		stop   func()
	}
	for name, test := range map[string]struct {
		sent, logged string
		then         func(scene)
	}{
		"idle":           {logged: "no request within the idle time: the limit is 10m0s"},
		"half a request": {sent: "\x04a", logged: "not sent the rest of a request in time: the limit is 30s"},
		"not reading":    {sent: "\x02a", logged: "not read a response in time: the limit is 30s"},
		"memory":         {sent: "\x02a", logged: "wait for request-memory-bytes", then: func(s scene) { s.server.Interrupt() }},
		"violation":      {logged: "has not signed in", then: func(s scene) { s.server.Abort(ErrNotSignedIn) }},
		"client leaves":  {sent: "\x04a", then: func(s scene) { s.client.Close() }},
		"shutdown":       {sent: "\x04a", then: func(s scene) { s.stop() }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				l := NewListener(Protocol{Name: "test", IdleTime: 10 * time.Minute}, Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
				client, raw := net.Pipe()
				c := l.Open(raw)
				l.Gateway = gateway.New(gateway.Options{Router: leader.New(leader.Options{})})
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				framing := Framing{HeadBytes: 1, Measure: func(head []byte) (FrameSize, error) { return FrameSize{Bytes: int(head[0])}, nil }}
				ended := make(chan struct{})
				go func() {
					defer close(ended)
					c.serve(ctx, ctx, func(c *Conn) error {
						return c.ServeInOrder(ctx, framing, func(f *Frame) (time.Duration, error) { return 0, c.WriteFrame(f.Memory, f.Bytes) })
					})
				}()
				if test.sent != "" {
					client.Write([]byte(test.sent))
				}
				if test.then != nil {
					synctest.Wait()
					test.then(scene{client, c, stop})
				}
				<-ended
				require.Contains(t, log.String(), test.logged)
				require.Equal(t, min(len(test.logged), 1), strings.Count(log.String(), "\n"), log.String())
			})
		})
	}
}
