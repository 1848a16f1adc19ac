package stomp

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// IdleTime bounds the silence of a client until it has sent CONNECT. From then on, heart-beats decide.
const IdleTime = 2 * time.Minute

// Options supply the dependencies of a [Server].
type Options struct {
	Listener *frontend.Listener
	Queues   *queues.Service
	Version  string // of MetaQ
	// Site returns the site whose pages may connect. Its hosts count with any port, because this port serves no pages.
	Site func() frontend.Site
}

// Server serves the connections of a listener.
type Server struct{ opts Options }

// New creates a server.
func New(o Options) *Server { return &Server{o} }

// Run implements [frontend.Server].
func (s *Server) Run(ctx context.Context) error {
	s.opts.Listener.Serve(ctx, func(conn *frontend.Conn) error { return newConnection(&s.opts, conn).serve(ctx) })
	return nil
}
