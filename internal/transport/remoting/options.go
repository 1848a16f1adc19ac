package remoting

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
)

// Options are the settings of a Server. Zero values take the defaults that are named here.
type Options struct {
	// NewWorker makes the worker of a driver; it is called once a driver, before anything is read. It must be set.
	NewWorker func(d Driver) Worker
	// Loops is the number of event loops: default one for two processors. Linux only.
	Loops int
	// ShareThreads has loops wait as goroutines do, instead of each in a thread of its own. That is faster where they hand work to other goroutines all the time.
	ShareThreads bool
	// NoLoop lets a goroutine drive each connection, as it is done on other systems in any case.
	NoLoop bool

	// TLS, when set, is how connections that begin with a TLS handshake are served; else they are closed.
	TLS *tls.Config
	// VerifyClient, when set, gets the chain of a client that has sent a certificate, and returns the name that it certifies. After an error the
	// connection is served without a name, so that a refusal can tell the client the reason.
	VerifyClient func(chain []*x509.Certificate) (name string, err error)
	// ReadProxyHeader, when set, reads the header of the PROXY protocol with which a peer's input begins. size is 0 while that is incomplete.
	ReadProxyHeader func(peer netip.AddrPort, input []byte) (client netip.AddrPort, size int, err error)
	// RequireTLS refuses connections of the classic protocol that are not encrypted.
	RequireTLS bool
	// HTTP, when set, gets connections that begin with an HTTP/1 method. It owns them, and has a goroutine of its own.
	// Encrypted ones have the method ConnectionState of a tls.Conn.
	HTTP func(net.Conn)
	// HTTP2, when set, gets connections that begin with the HTTP/2 preface. It owns them, and has a goroutine of its own.
	HTTP2 func(net.Conn)
	// Dedicated maps a listener's name to the protocol that it serves instead of the classic one.
	Dedicated map[string]Dedicated
	// Peer, when set, gets connections that begin with PeerPreface. It owns them, and must not block.
	Peer func(net.Conn)
	// Beside is another server of the process. This one shares its limit of connections, and its counts of bytes, frames and passes.
	Beside *Server

	// SignInRequired, when set, says whether new connections have tight bounds until [Session.SignIn]. Any goroutine may call it.
	SignInRequired func() bool
	// SignInTime closes such a connection: default 20 s.
	SignInTime time.Duration

	// MaxFrame is the longest frame in bytes, as protocol.FrameSize measures it. The default is what the protocol's own
	// servers have: 16 MiB and the word that says so.
	MaxFrame int
	// MaxConns is the number of connections at a time over all listeners; further ones are closed at once. Default 100,000.
	MaxConns int
	// IdleTimeout closes a connection on which nothing was read or written for so long: default 120 s.
	IdleTimeout time.Duration
	// PartialTime closes a connection whose unfinished frame grows by less than MinRate over so long: default 30 s.
	PartialTime time.Duration
	// MinRate is the slowest speed at which a frame may arrive, in bytes a second: default 1,024.
	MinRate int
	// Memory, when set, has a connection wait with a large frame until there is memory for all of the frame.
	Memory *memory.Budget
	// MaxPartial bounds the bytes of other unfinished frames buffered for all connections together: default 256 MiB. While it is exceeded,
	// a connection with more than 8 KiB of an unfinished frame is closed.
	MaxPartial int64
	// MaxOut is how many bytes of answers may wait for a peer before nothing more is read from it: default 4 MiB. At
	// sixteen times as much, which only answers to earlier requests can reach, the connection is closed.
	MaxOut int
	// MaxTotalOut is how many bytes of answers may wait for all peers together: default 512 MiB. While it is exceeded, MaxOut is lowered to
	// 64 KiB, and larger answers wait ([Session.ReserveOutput]).
	MaxTotalOut int64
	// MaxOutTime closes a connection that is not read because of MaxOut and takes no byte for so long: default 30 s.
	MaxOutTime time.Duration
	// HalfCloseTime is how long answers that are still owed may come after the peer has closed its side of the
	// connection: default 500 ms. Usually it is simply gone, so it is short.
	HalfCloseTime time.Duration
	// ReadPerPass bounds the bytes read from one connection in a pass, and is the size of a loop's read buffer: default 256 KiB.
	ReadPerPass int
	// PassBytes ends the reading of a pass; connections that are still ready come first in the next one. Default 4 MiB.
	PassBytes int
	// PassAnswers is the number of bytes of answers that ends a pass, and also the serving of one connection in a pass. The answers are
	// written, and remaining requests are served afterwards. Default 256 KiB.
	PassAnswers int

	// Log gets what an operator should know, throttled. Default: nothing is logged.
	Log *slog.Logger
}

// Time limits for the orderly close of a connection.
const (
	// lingerTime is how long we wait for the peer to close after our last byte. Closing at once could destroy, by a
	// reset, what the peer has still to take.
	lingerTime = 2 * time.Second
)

// What a connection may have pending at most: so many times MaxOut, and so much before it is not read any more while
// all of them together have too much.
const (
	hardOutFactor = 16
	smallOut      = 64 << 10
)

// largeOut is how much of a buffer has to be taken before what is left gets a smaller one.
const largeOut = 1 << 20

// scarceOutTime replaces MaxOutTime while other sessions wait for output capacity, so that a peer that reads nothing cannot delay their
// answers.
const scarceOutTime = 5 * time.Second

// maxLater is how many requests of a session may wait for output capacity before the session is no longer read.
const maxLater = 1024

// withDefaults returns o with every zero value replaced.
func (o Options) withDefaults() Options {
	setDefault(&o.Loops, max(1, runtime.GOMAXPROCS(0)/2))
	setDefault(&o.MaxFrame, 16<<20+4)
	setDefault(&o.SignInTime, DefaultSignInTime)
	setDefault(&o.MaxConns, 100_000)
	setDefault(&o.IdleTimeout, 120*time.Second)
	setDefault(&o.PartialTime, 30*time.Second)
	setDefault(&o.MinRate, 1024)
	setDefault(&o.MaxPartial, 256<<20)
	setDefault(&o.MaxOut, 4<<20)
	setDefault(&o.MaxTotalOut, 512<<20)
	setDefault(&o.MaxOutTime, 30*time.Second)
	setDefault(&o.HalfCloseTime, 500*time.Millisecond)
	setDefault(&o.ReadPerPass, 256<<10)
	setDefault(&o.PassBytes, 4<<20)
	setDefault(&o.PassAnswers, 256<<10)
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o
}

func setDefault[T int | int64 | time.Duration](v *T, d T) {
	if *v <= 0 {
		*v = d
	}
}

// Dedicated gets the connections of a listener that are not TLS, HTTP or from another node.
type Dedicated struct {
	// Serve owns the connection, and has a goroutine of its own.
	Serve func(net.Conn)
	// HTTPPrefix, unless it is empty, is the beginning of those HTTP connections that Serve gets too.
	HTTPPrefix string
}
