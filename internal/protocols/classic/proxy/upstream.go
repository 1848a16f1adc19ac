package proxy

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"math"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/protocols/classic/auth"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// An upstream is the connection over which a follower forwards the frames of one client to the leader, and receives the answers. It begins
// with a greeting in JSON, which the leader answers with one byte as soon as it serves. If sends are in doubt, a [sending.Doubt] in JSON
// follows, and another byte once the leader has searched its log.
type upstream struct {
	p      *proxy
	cancel context.CancelFunc

	// These belong to the driver of the proxy.
	open bool // the leader has answered the greeting, and the stream is not broken
	owed int  // bytes that the proxy counts until they are written

	more     chan struct{}
	finished chan struct{} // closed: the client is gone

	mu     sync.Mutex // guards the following
	frames [][]byte   // to be written
	free   int        // their part of owed
}

type greeting struct {
	Term   uint64         `json:"term"`
	Remote netip.AddrPort `json:"remote"` // the client
	Local  netip.AddrPort `json:"local"`  // by which it has reached the follower
	// Listener is that of the follower. It decides whether routes have the advertised addresses.
	Listener string `json:"listener,omitempty"`

	InDoubt int  `json:"inDoubt,omitempty"` // how many of the first sends are in doubt
	Marks   bool `json:"marks,omitempty"`   // the stream carries watermarks instead of requests: see receiveWatermarks
	Revokes bool `json:"revokes,omitempty"` // always set on an upstream: without it, a leader of 52fa6c68 sends no unregistrations
	Replica bool `json:"replica,omitempty"` // with Marks: the follower's own log tells it when a watermark is overdue

	// Identity is the client's.
	Identity *broker.Identity `json:"identity,omitempty"`
	// Beat is the identity of the first request, a replayed heartbeat, which has no signature. The follower has verified the original.
	Beat *broker.Identity `json:"beat,omitempty"`
}

// The leader's answers.
const (
	helloReady      = 1 // frames may come
	helloUnderstood = 2 // InDoubt or Marks
)

const (
	maxGreeting         = 1 << 10
	maxDoubt            = maxGreeting + 2*(maxAcked+message.MaxBatch)*len("9223372036854775807,")
	upstreamBufferBytes = 16 << 10
)

// Accept serves a stream that another node has opened with Options.Dial. srv must run the workers of this shard's classic server. Accept
// closes conn in the end.
func (n *Node) Accept(conn net.Conn, srv *remoting.Server) {
	ctx, cancel := context.WithTimeout(n.ctx, n.leaderWait)
	defer cancel()
	keep := context.AfterFunc(ctx, func() { conn.Close() })
	var g greeting
	if json.NewDecoder(io.LimitReader(conn, maxGreeting)).Decode(&g) != nil || !n.serves(ctx, g.Term) {
		return
	}
	if g.Marks {
		if _, err := conn.Write([]byte{helloUnderstood}); err == nil && keep() {
			n.sendWatermarks(conn, &g, n.b.Shard(), n.b.Leader)
		}
		return
	}
	earlier, err := n.settle(ctx, conn, &g)
	if err != nil {
		n.log.Debug("the fate of a client's sends is not known", "client", g.Remote, "error", err)
		return
	}
	if _, err := conn.Write([]byte{helloReady}); err != nil || !keep() {
		return
	}
	client := &forwardedSession{term: g.Term, identity: g.Identity, beat: g.Beat, entry: g.Local, inDoubt: g.InDoubt, earlier: earlier}
	// The client is told the address by which the follower has reached us, unless both nodes are on one machine.
	if own, ok := conn.LocalAddr().(*net.TCPAddr); ok && (!own.IP.IsLoopback() || g.Local.Addr().IsLoopback()) {
		g.Local = netip.AddrPortFrom(own.AddrPort().Addr().Unmap(), own.AddrPort().Port())
	}
	srv.Adopt(&remoting.Adopted{Conn: conn, Remote: g.Remote, Local: g.Local, Listener: g.Listener, Attachment: client})
}

// settle searches the log if a greeting has sends in doubt.
func (n *Node) settle(ctx context.Context, conn net.Conn, g *greeting) (*sending.Earlier, error) {
	if g.InDoubt <= 0 {
		return nil, nil
	}
	if _, err := conn.Write([]byte{helloUnderstood}); err != nil {
		return nil, err
	}
	var doubt sending.Doubt
	if err := json.NewDecoder(io.LimitReader(conn, int64(maxDoubt))).Decode(&doubt); err != nil {
		return nil, err
	}
	return n.b.Earlier(ctx, g.Term, g.Remote, doubt)
}

// greet opens a stream to a node, which ends with ctx.
func (n *Node) greet(ctx context.Context, node uint64, g greeting) (net.Conn, error) {
	conn, err := n.opts.Dial(ctx, node)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return conn, sendJSON(conn, g)
}

// sendJSON writes JSON, and waits for the byte that answers it.
func sendJSON(conn net.Conn, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if _, err = conn.Write(b); err == nil {
		_, err = io.ReadFull(conn, b[:1])
	}
	return err
}

// serves waits until it is known whether this node serves in a term.
func (n *Node) serves(ctx context.Context, term uint64) bool {
	for {
		leader := n.b.Leader()
		if leader.ID != 0 && leader.Term >= term {
			return leader.Here && leader.Term == term
		}
		select {
		case <-leader.Changed:
		case <-ctx.Done():
			return false
		}
	}
}

// dial returns an upstream connection to the leader, which opens in the background. in and beat may be nil.
func (p *proxy) dial(in *inquiry, beat *broker.Identity) *upstream {
	n, to := p.w.node, p.to
	ctx, cancel := context.WithCancel(n.ctx)
	h := &upstream{p: p, cancel: cancel, more: make(chan struct{}, 1), finished: make(chan struct{})}
	n.running.Go(func() {
		defer cancel()
		err := h.run(ctx, to, in, beat)
		n.log.Debug("a client's stream to the leader has ended", "client", p.s.Remote(), "error", err)
		h.tell(func() {
			h.open = false
			p.markLeaderUnusable()
			p.advance()
		})
	})
	return h
}

// tell calls f on the proxy's driver, unless the proxy has replaced this upstream by then.
func (h *upstream) tell(f func()) {
	h.p.s.Run(func() {
		if h.p.upstream == h {
			f()
		}
	})
}

func (h *upstream) run(ctx context.Context, to broker.Leader, in *inquiry, beat *broker.Identity) error {
	n, s := h.p.w.node, h.p.s
	slow := time.AfterFunc(n.leaderWait, h.cancel)
	defer slow.Stop()
	g := greeting{
		Term: to.Term, Remote: s.Remote(), Local: s.Local(), Listener: s.Listener(), Revokes: true, Identity: new(auth.IdentityOf(s)), Beat: beat,
	}
	if in != nil {
		g.InDoubt = in.sends
	}
	conn, err := n.greet(ctx, to.ID, g)
	if err == nil && in != nil {
		err = sendJSON(conn, in.doubt)
	}
	if err != nil || !slow.Stop() {
		return err
	}
	h.tell(func() {
		h.open = true
		h.p.advance()
	})
	n.running.Go(func() { h.write(ctx, conn) })
	return h.read(ctx, bufio.NewReaderSize(conn, upstreamBufferBytes))
}

// send queues a frame for writing; the frame must not change afterwards. Once it is written, free bytes are subtracted from the proxy's
// memory count. If free is 0, any goroutine may call send.
func (h *upstream) send(frame []byte, free int) {
	if free > 0 {
		h.owed += free
	}
	h.mu.Lock()
	h.frames, h.free = append(h.frames, frame), h.free+free
	h.mu.Unlock()
	select {
	case h.more <- struct{}{}:
	default:
	}
}

// finish closes the upstream once the leader has read everything that was sent.
func (h *upstream) finish() {
	close(h.finished)
	time.AfterFunc(h.p.w.node.leaderWait, h.cancel)
}

func (h *upstream) write(ctx context.Context, conn net.Conn) {
	out := bufio.NewWriterSize(conn, upstreamBufferBytes)
	for last := false; !last; {
		select {
		case <-h.more:
		case <-h.finished:
			last = true
		case <-ctx.Done():
			return
		}
		h.mu.Lock()
		frames, free := h.frames, h.free
		h.frames, h.free = nil, 0
		h.mu.Unlock()
		for _, frame := range frames {
			_, _ = out.Write(frame) // Flush reports the error
		}
		if out.Flush() != nil { // the reader comes to the end too, behind the last answers
			return
		}
		if free > 0 {
			h.tell(func() {
				h.owed -= free
				h.p.account(-free)
			})
		}
	}
	if half, ok := conn.(interface{ CloseWrite() error }); !ok || half.CloseWrite() != nil {
		h.cancel()
	}
}

// upstreamAnswer is an answer of the leader.
type upstreamAnswer struct {
	frame  []byte
	opaque int32
	Verdict
}

// verdictOf classifies an answer of the leader. The positions of stored messages are appended to buffer.
func verdictOf(a *protocol.Command, buffer *[]message.Position) Verdict {
	if a.Code != protocol.RespSuccess {
		detail := a.Ext.Text(protocol.FieldDetail)
		return Verdict{NotLeader: detail == protocol.DetailNoLeader, stopping: detail == protocol.DetailStopping}
	}
	ids, _ := a.Ext.Get("msgId")
	first := len(*buffer)
	*buffer = appendPositions(*buffer, ids)
	return Verdict{Stored: (*buffer)[first:]}
}

// read passes on what the leader sends, as fast as the client takes it.
func (h *upstream) read(ctx context.Context, in *bufio.Reader) error {
	var c protocol.Command
	var answers []upstreamAnswer
	var positions []message.Position
	for bytes := 0; ; {
		frame, err := nextFrame(in)
		if err == nil {
			err = c.Decode(frame)
		}
		switch {
		case err != nil:
		case c.IsResponse():
			answers, bytes = append(answers, upstreamAnswer{frame, c.Opaque, verdictOf(&c, &positions)}), bytes+len(frame)
		case c.Code == protocol.ReqUnregisterClient:
			h.revoke(&c)
		case c.IsOneway():
			h.p.s.Notify(&c)
		default:
			h.p.w.node.running.Go(func() { h.ask(ctx, decoded(frame)) })
		}
		if len(answers) > 0 && (err != nil || in.Buffered() == 0 || bytes >= upstreamBufferBytes) {
			h.deliver(ctx, answers, bytes)
			answers, positions, bytes = nil, positions[len(positions):], 0
		}
		if err != nil {
			return err
		}
	}
}

func nextFrame(in *bufio.Reader) ([]byte, error) {
	head, err := in.Peek(8)
	if err != nil {
		return nil, err
	}
	size, err := protocol.FrameSize(head, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	_, err = io.ReadFull(in, frame)
	return frame, err
}

// deliver appends answers to the client's session, and waits until the session has capacity for them.
func (h *upstream) deliver(ctx context.Context, answers []upstreamAnswer, bytes int) {
	p, done := h.p, make(chan struct{})
	var give func()
	give = func() {
		if p.upstream == h && !p.s.ReserveOutput(bytes) {
			p.s.Later(give)
			return
		}
		for _, a := range answers {
			if p.upstream == h && p.answered(a.opaque, a.Verdict) {
				p.s.Out = append(p.s.Out, a.frame...)
			}
		}
		close(done)
	}
	p.s.Run(give)
	select {
	case <-done:
	case <-h.finished:
	case <-ctx.Done():
	}
}

// clientTime is longer than the leader waits for a client's answer.
const clientTime = 15 * time.Second

// ask passes a request of the leader to the client, and the answer back.
func (h *upstream) ask(ctx context.Context, c *protocol.Command) {
	ctx, cancel := context.WithTimeout(ctx, clientTime)
	defer cancel()
	if a, err := h.p.s.Request(ctx, c); err == nil {
		a.Opaque = c.Opaque
		h.send(a.Append(nil), 0)
	}
}
