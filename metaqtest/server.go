package metaqtest

import (
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/server"
)

// TB is the part of testing.TB that a server needs. *testing.T, *testing.B, *testing.F and similar types of other frameworks implement it.
type TB interface {
	Helper()
	Cleanup(f func())
	Output() io.Writer
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// A Server is a MetaQ server in the test's process, with name server and broker on one port. Its methods are safe for concurrent use, but
// report failures with [TB]'s Fatalf, which a *testing.T allows only in the test's own goroutine.
type Server struct {
	t        TB
	settings map[string]string
	log      *slog.Logger
	clock    testClock
	port     *reservedPort

	mu      sync.Mutex // guards the following fields, which describe the running server
	disk    *vfs.MemFS
	node    *server.Server
	stopRun func() error // stops the goroutine that runs the server, and returns the server's error
}

// An Option changes how a server, or each node of a cluster, is started.
type Option func(*Server)

// Setting sets a server setting, with name and value as on the command line of `metaq server`: Setting("max-message-bytes", "64KiB").
func Setting(name, value string) Option { return func(s *Server) { s.settings[name] = value } }

// Logger sets the server's logger. By default, warnings go to the test's output.
func Logger(log *slog.Logger) Option { return func(s *Server) { s.log = log } }

// StoppedClock stops the server's clock, so that only [Server.Advance] moves it.
func StoppedClock() Option { return func(s *Server) { s.clock.stop() } }

// Start starts a server that is stopped when the test ends. Any error fails the test.
func Start(t TB, options ...Option) *Server {
	t.Helper()
	s := newUnstartedServer(t, options)
	var err error
	if s.port, err = openPort(freeLoopbackAddr, new(faultSet)); err != nil {
		t.Fatalf("metaqtest: %v", err)
	}
	t.Cleanup(s.Close)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.start()
	return s
}

// newUnstartedServer returns a server with the options applied. The server has no port yet and is not started.
func newUnstartedServer(t TB, options []Option) *Server {
	s := &Server{t: t, disk: vfs.NewCrashableMem(), settings: map[string]string{
		// Durability is async because waiting for the sync of an in-memory disk would only slow tests down. The long retention keeps
		// messages from expiring when a test advances the clock.
		"data": "/", "durability": "async", "segment-bytes": "16MiB", "retention-time": "87600h",
	}}
	s.log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	for _, o := range options {
		o(s)
	}
	return s
}

// Close stops the server permanently and frees its port. It may be called more than once; a test need not call it.
func (s *Server) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop()
	s.port.close()
}

// Addr returns the host:port of the server, which is both name server and broker.
func (s *Server) Addr() string { return s.port.ln.Addr().String() }

// start starts the server on s.disk. REQUIRES: mu is held, and the server is not running.
func (s *Server) start() {
	s.t.Helper()
	settings, err := server.Settings(s.settings)
	if err != nil {
		s.t.Fatalf("metaqtest: %v", err)
	}
	s.node, err = server.Open(server.Options{Settings: settings, Disk: s.disk, Listener: s.port.newListener(), NoLoop: true, Now: s.clock.now, Log: s.log})
	if err != nil {
		s.t.Fatalf("metaqtest: start: %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.node.Run(ctx) }()
	s.stopRun = func() error { cancel(); return <-ended }
}

// stop stops the server if it is running. REQUIRES: mu is held.
func (s *Server) stop() {
	s.t.Helper()
	if s.node == nil {
		return
	}
	if err := s.stopRun(); err != nil {
		s.t.Errorf("metaqtest: the server has failed: %v", err)
	}
	if err := s.node.Close(); err != nil {
		s.t.Errorf("metaqtest: stop: %v", err)
	}
	s.node = nil
}

// Restart stops the server gracefully, as SIGTERM does, and starts it again with the same address and data. Clients lose their connections.
func (s *Server) Restart() {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop()
	s.start()
}

// Kill stops the server at once, as kill -9 does, and starts it again with the same address and data. Requests in flight get no response,
// and may or may not have been executed.
func (s *Server) Kill() {
	s.t.Helper()
	s.crash(100)
}

// CutPower is like [Server.Kill], but also loses the data that was not synced to disk. With durability=async, this package's default, the
// messages that were acknowledged in the last 200 ms may be lost.
func (s *Server) CutPower() {
	s.t.Helper()
	s.crash(0)
}

// crash restarts the server on a copy of its disk that keeps the given percentage of the unsynced data.
func (s *Server) crash(percent int) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	// Disconnect the clients before copying the disk, so that none gets an acknowledgement for data that the copy lacks.
	s.port.disconnect()
	after := diskAfterCrash(s.disk, percent)
	s.stop()
	s.disk = after
	s.start()
}

// diskAfterCrash returns a copy of a disk that keeps the given percentage of the unsynced data.
func diskAfterCrash(disk *vfs.MemFS, percent int) *vfs.MemFS {
	return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(1, 1))})
}

// broker returns the broker of the running server.
func (s *Server) broker() *broker.Broker {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node.Broker()
}
