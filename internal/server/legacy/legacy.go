package legacy

// This file can be deleted, with Cluster.Fallback of package leader and Options.OlderDetail of package classic, when a rolling upgrade from e55e5b8 is
// no longer supported. That release has three request formats in place of package leader: HTTP with JSON, bare JSON, and gob. It is the only server
// code that may decide by the text of an error.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/popping"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/registry"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/httpapi"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/message"
)

// The purposes of the older streams.
const httpStreams, shardStreams, sampleStreams = "http", "shards", "sample"

const (
	clientHeader = "Metaq-Client" // of a forwarded request: the address of the client
	streamTime   = 10 * time.Second
)

// Bridge translates between the operations of package leader and the older formats.
type Bridge struct {
	node   *cluster.Node
	router *leader.Router
	api    http.Handler
	nodes  *http.Transport // the host of a URL is a node's ID
	log    *slog.Logger
}

// New makes a bridge, and has it serve the older streams. api answers forwarded requests at this node.
func New(node *cluster.Node, router *leader.Router, api http.Handler, log *slog.Logger) *Bridge {
	b := &Bridge{node: node, router: router, api: api, log: log}
	b.nodes = &http.Transport{DialContext: b.dial, MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute, DisableCompression: true}
	node.Handle(httpStreams, b.serveHTTPStream)
	node.Handle(shardStreams, b.serveShardCall)
	node.Handle(sampleStreams, b.serveSample)
	return b
}

// Close closes the idle connections.
func (b *Bridge) Close() error {
	b.nodes.CloseIdleConnections()
	return nil
}

// Detail is protocol.FieldDetail for a classic answer of a node that sets none.
func Detail(a *protocol.Command) string {
	if strings.Contains(a.Remark, refusal.Follower) {
		return protocol.DetailNoLeader
	}
	if a.Detail() == protocol.DetailStopping {
		return protocol.DetailStopping
	}
	return ""
}

func servesNoSuchStreams(err error) bool {
	return err != nil && strings.Contains(err.Error(), "serves no streams")
}

// fromOlder adds what an older node tells only in the text.
func fromOlder(why *refusal.Error) error {
	if why == nil {
		return nil
	}
	if _, rest, ok := strings.Cut(why.Text, "(max-"); ok && why.Reason == refusal.Internal {
		why.Setting = "max-" + rest[:max(strings.IndexAny(rest, ", )"), 0)]
	}
	return why
}

// forOlder leaves out the details that an older node does not know.
func forOlder(err error) *refusal.Error {
	if err == nil {
		return nil
	}
	why := *refusal.Of(err)
	if why.Detail > refusal.Recalled {
		why.Detail = 0
	}
	return &why
}

// Call is leader.Cluster.Fallback.
func (b *Bridge) Call(ctx context.Context, node uint64, dialErr error, c *leader.Call) (err error) {
	if !servesNoSuchStreams(dialErr) {
		return leader.NotSent(dialErr)
	}
	switch c.Op {
	case "sample":
		err = b.exchange(ctx, node, sampleStreams, c, func(conn net.Conn) error { return gob.NewDecoder(conn).Decode(c.Out) })
		if servesNoSuchStreams(err) { // a node that takes no samples is up all the same
			return nil
		}
		return err
	case "sync-catalog", "fence", "provide", "classic-admin":
		return b.callShards(ctx, node, c)
	case "http":
		return b.forwardHTTP(ctx, node, c)
	case "send":
		r := c.In.(*sending.Request)
		return b.post(ctx, node, c, c.Op, parcel{string(r.Topic), r.QueueID, r.Batch, r.Properties, r.Body}, c.Out)
	case "recall-own": // that release audits a recall by a caller with a role
		c.Identity.Role, c.Identity.Token = "", ""
		return b.post(ctx, node, c, "recall", c.In, c.Out)
	case "receive":
		return b.receive(ctx, node, c)
	case "change-invisible":
		var text string
		if err = b.post(ctx, node, c, c.Op, c.In, &text); err == nil {
			r := c.In.(gateway.Renewal).Receipt
			*c.Out.(*popping.Receipt), err = popping.ParseReceipt(string(r.Group), string(r.Topic), text)
		}
		return err
	case "mark", "settle-send", "attach", "await-catalog", "history":
		return leader.Unsupported(c.Op)
	}
	return b.post(ctx, node, c, c.Op, c.In, c.Out)
}

// exchange runs f on a stream of its own.
func (b *Bridge) exchange(ctx context.Context, node uint64, purpose string, c *leader.Call, f func(net.Conn) error) error {
	conn, err := b.node.Dial(ctx, node, purpose)
	if err != nil {
		return leader.NotSent(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := f(conn); err != nil {
		return leader.Unanswered(c.Shard, err)
	}
	return nil
}

// serve runs an operation with an input that is decoded already.
func serve[Out, In any](ctx context.Context, b *Bridge, op, shard string, id broker.Identity, in In) (Out, error) {
	result, err := b.router.Serve(ctx, &leader.Header{Op: op, Target: leader.Target{Shard: shard, Identity: id}}, func(to any) error {
		*to.(*In) = in
		return nil
	})
	out, _ := result.(Out) // there is none after an error
	return out, err
}

func (b *Bridge) serveSample(_ uint64, conn net.Conn) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(streamTime))
	if reading, err := serve[any](context.Background(), b, "sample", "", broker.Identity{}, struct{}{}); err == nil {
		_ = gob.NewEncoder(conn).Encode(reading) // the caller notices
	}
}

// shardCall and shardReply are the bare JSON of calls between shards.
type (
	shardCall struct {
		Shard   string            `json:"shard"`
		Sync    message.Position  `json:"sync,omitempty"`
		Missing *registry.Missing `json:"missing,omitempty"`
		Admin   *adminCall        `json:"admin,omitempty"`
	}
	adminCall struct {
		Frame []byte
		broker.Identity
	}
	shardReply struct {
		At      message.Position `json:"at,omitempty"`
		Frame   []byte           `json:"frame,omitempty"`
		Refusal *refusal.Error   `json:"refusal,omitempty"`
	}
)

func (b *Bridge) callShards(ctx context.Context, node uint64, c *leader.Call) error {
	call, reply := shardCall{Shard: c.Shard}, shardReply{}
	switch in := c.In.(type) {
	case message.Position:
		call.Sync = in
	case registry.Missing:
		call.Missing = &in
	case []byte:
		call.Admin = &adminCall{in, c.Identity}
	}
	err := b.exchange(ctx, node, shardStreams, c, func(conn net.Conn) error {
		if err := json.NewEncoder(conn).Encode(call); err != nil {
			return err
		}
		return json.NewDecoder(conn).Decode(&reply)
	})
	switch out := c.Out.(type) {
	case *message.Position:
		*out = reply.At
	case *[]byte:
		*out = reply.Frame
	}
	return cmp.Or(err, fromOlder(reply.Refusal))
}

func (b *Bridge) serveShardCall(_ uint64, conn net.Conn) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(streamTime))
	ctx, cancel := context.WithTimeout(context.Background(), streamTime)
	defer cancel()
	var call shardCall
	var reply shardReply
	err := json.NewDecoder(conn).Decode(&call)
	switch server := (broker.Identity{}); {
	case err != nil:
		return
	case call.Shard != b.router.Control():
		_, err = serve[struct{}](ctx, b, "sync-catalog", call.Shard, server, call.Sync)
	case call.Missing != nil:
		reply.At, err = serve[message.Position](ctx, b, "provide", call.Shard, server, *call.Missing)
	case call.Admin != nil:
		reply.Frame, err = serve[[]byte](ctx, b, "classic-admin", call.Shard, call.Admin.Identity, call.Admin.Frame)
	default:
		reply.At, err = serve[message.Position](ctx, b, "fence", call.Shard, server, struct{}{})
	}
	if refusal.OutcomeUnknown(err) { // all these calls may be served twice
		err = refusal.ErrFollower
	}
	reply.Refusal = forOlder(err)
	_ = json.NewEncoder(conn).Encode(reply) // the caller notices
}

// dialError marks a request that has not left this node.
type dialError struct{ error }

func (b *Bridge) dial(ctx context.Context, _, address string) (net.Conn, error) {
	host, _, _ := strings.Cut(address, ":")
	node, _ := strconv.ParseUint(host, 10, 64) // it was formatted in this file
	conn, err := b.node.Dial(ctx, node, httpStreams)
	if err != nil {
		return nil, dialError{err}
	}
	return conn, nil
}

func transportError(shard string, err error) error {
	if errors.As(err, new(dialError)) {
		return leader.NotSent(err)
	}
	return leader.Unanswered(shard, err)
}

// httpCall and httpAnswer are the JSON of an operation over HTTP.
type (
	httpCall struct {
		Op, Shard string
		broker.Identity
		In any
	}
	httpAnswer struct {
		Out     any
		Refusal *refusal.Error
	}
)

func (b *Bridge) post(ctx context.Context, node uint64, c *leader.Call, op string, in, out any) error {
	body, err := json.Marshal(httpCall{op, c.Shard, c.Identity, in})
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://%d/call", node), bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := b.nodes.RoundTrip(r)
	if err == nil {
		defer response.Body.Close()
		body, err = io.ReadAll(response.Body)
	}
	answer := httpAnswer{Out: out}
	switch {
	case err != nil:
		return transportError(c.Shard, err)
	case response.StatusCode == http.StatusBadRequest:
		return leader.Unsupported(op)
	case response.StatusCode != http.StatusOK || json.Unmarshal(body, &answer) != nil:
		return leader.Unanswered(c.Shard, fmt.Errorf("%s: %.200s", response.Status, bytes.TrimSpace(body)))
	}
	return fromOlder(answer.Refusal)
}

func (b *Bridge) forwardHTTP(ctx context.Context, node uint64, c *leader.Call) (err error) {
	var failed error
	*c.Out.(*httpapi.AnswerPart), err = c.In.(httpapi.ForwardedRequest).Serve(ctx, c.Callback, &httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", strconv.FormatUint(node, 10)
			p.Out.Header.Set(clientHeader, p.In.RemoteAddr)
			for _, name := range []string{"Forwarded", "X-Forwarded-Proto"} {
				p.Out.Header[name] = p.In.Header[name]
			}
		},
		Transport: b.nodes, ErrorLog: slog.NewLogLogger(b.log.Handler(), slog.LevelDebug),
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) { failed = transportError(c.Shard, err) },
	})
	return cmp.Or(failed, err)
}

// streamListener yields one connection, and ends when that is closed.
type streamListener struct {
	net.Conn
	conns chan net.Conn
}

func (l streamListener) Addr() net.Addr { return l.LocalAddr() }

func (l streamListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (b *Bridge) serveHTTPStream(_ uint64, conn net.Conn) {
	l := streamListener{conn, make(chan net.Conn, 1)}
	l.conns <- conn
	server := http.Server{
		Handler: http.HandlerFunc(b.serveHTTP), ErrorLog: slog.NewLogLogger(b.log.Handler(), slog.LevelDebug), ConnContext: remoting.WithConn,
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				close(l.conns)
			}
		},
	}
	_ = server.Serve(l) // it ends with the stream
}

func (b *Bridge) serveHTTP(w http.ResponseWriter, r *http.Request) {
	if client := r.Header.Get(clientHeader); client != "" {
		r.RemoteAddr = client
		b.api.ServeHTTP(w, r)
		return
	}
	var in json.RawMessage
	call := httpCall{In: &in}
	body, err := io.ReadAll(r.Body) // to its end, so that the server notices when the other node hangs up
	if err != nil || json.Unmarshal(body, &call) != nil || remoting.PeerClosed(r.Context()) {
		http.Error(w, "the call is malformed or abandoned", http.StatusBadRequest)
		return
	}
	if in == nil {
		in = json.RawMessage("null")
	}
	out, err := b.serveCall(r.Context(), &call, func(to any) error { return json.Unmarshal(in, to) })
	_ = json.NewEncoder(w).Encode(httpAnswer{out, forOlder(err)}) // the caller notices
}

// The older types of messaging.
type (
	parcel struct {
		Topic            string
		Queue            int32
		Batch            bool
		Properties, Body []byte
	}
	deliveries struct {
		Items []messaging.Delivery
		More  bool
	}
)

func (b *Bridge) serveCall(ctx context.Context, c *httpCall, decode leader.Decoder) (any, error) {
	switch c.Op {
	case "send":
		var p parcel
		if err := decode(&p); err != nil {
			return nil, err
		}
		return serve[any](ctx, b, c.Op, c.Shard, c.Identity, messaging.SendRequest(p.Topic, p.Queue, p.Batch, p.Properties, p.Body))
	case "recall":
		if c.Role == "" { // a producer's, which the other node has admitted
			c.Op, c.Role = "recall-own", admission.Developer
		}
	case "receive", "await":
		var r messaging.Receive
		err := decode(&r)
		request, bad := r.Request()
		if err := cmp.Or(err, bad); err != nil {
			return nil, err
		}
		if c.Op == "await" {
			request.Only = popping.Ask
		}
		got, err := serve[broker.Received](ctx, b, "receive", c.Shard, c.Identity, request)
		items, limit := messaging.Deliveries(ctx, got, r.Group, b.router.Catalog().Config())
		return deliveries{items, got.More}, cmp.Or(err, limit)
	}
	out, err := b.router.Serve(ctx, &leader.Header{Op: c.Op, Target: leader.Target{Shard: c.Shard, Identity: c.Identity}}, decode)
	if r, ok := out.(popping.Receipt); ok {
		out = r.Text()
	}
	return out, err
}

func (b *Bridge) receive(ctx context.Context, node uint64, c *leader.Call) error {
	r, op := c.In.(*popping.Request), "receive"
	in := messaging.Receive{
		Topic: string(r.Topic), Group: string(r.Group), Max: r.Max, Wait: r.Wait, Invisible: time.Duration(r.Invisible) * time.Millisecond,
		Tag: string(r.Expression), Ordered: r.Order, Attempt: string(r.Attempt), FromLatest: r.FromEnd, Queue: &r.QueueID,
	}
	if string(r.ExpressionType) == "SQL92" {
		in.Tag, in.SQL = "", in.Tag
	}
	if r.Only == popping.Ask {
		op = "await"
	}
	var got deliveries
	err := b.post(ctx, node, c, op, in, &got)
	out := c.Out.(*broker.Received)
	out.More = got.More
	for _, d := range got.Items {
		receipt, bad := popping.ParseReceipt(in.Group, in.Topic, d.Receipt)
		out.Messages, err = append(out.Messages, broker.Delivery{Record: recordOf(&d.Message), Receipt: receipt, Attempts: d.Attempts}), cmp.Or(err, bad)
	}
	return err
}

var compressions = map[string]int32{
	"lz4": message.FlagCompressed | message.FlagCompressionLZ4, "zstd": message.FlagCompressed | message.FlagCompressionZSTD, "zlib": message.FlagCompressed,
}

// recordOf restores as much of a record as HTTP shows.
func recordOf(m *manage.Message) message.Record {
	r := message.Record{
		Topic: []byte(m.Topic), Body: m.Bytes(), QueueID: m.Queue, QueueOffset: message.QueueOffset(m.Offset), Position: message.Position(m.Position),
		SysFlag: compressions[m.Compression], BornTime: m.Born.UnixMilli(), StoreTime: m.Stored.UnixMilli(),
	}
	_ = r.BornHost.UnmarshalText([]byte(m.BornHost))      // it stays unset if the node had none
	r.StoreHost, _, _ = message.ParseOffsetID(m.OffsetID) // likewise
	for name, value := range m.Properties {
		r.Properties = message.AppendProperty(r.Properties, name, value)
	}
	return r
}
