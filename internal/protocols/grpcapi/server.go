package grpcapi

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/transport/proxies"
)

const (
	maxRequestBytes = 130 << 20 // as Apache's proxy, so that an oversized body gets a status that names the limit
	maxHeaderBytes  = 16 << 10
	maxCalls        = 4096        // concurrent calls on one connection
	readBufferBytes = 2 << 10     // of each connection, also an idle one
	windowBytes     = 1 << 20     // fixed, because estimating it costs a ping for each round trip
	callWindowBytes = memory.Free // what a call may send before its request has memory

	// A silent connection is pinged after pingTime, and closed after twice that. Clients may ping as often as they like.
	pingTime = time.Minute
	// IdleTime is how long a connection may have no open call. A client's telemetry stream counts as a call.
	IdleTime = 10 * time.Minute
)

// Options configure a Server.
type Options struct {
	Listener *frontend.Listener
	// Advertise returns the host:port in the routes of a client that has connected to an address. If Advertise is nil or returns "", a route names
	// the endpoints by which the client has asked.
	Advertise func(local netip.AddrPort) string
	Proxies   proxies.Trusted // may name their clients in x-forwarded-for
}

// Server serves the HTTP/2 connections of all ports of a node.
type Server struct {
	v2.UnimplementedMessagingServiceServer

	opts       Options
	catalog    gateway.Catalog
	maxRequest int64 // bytes
	grpc       *grpc.Server
	gateway    *gateway.Gateway
	log        *slog.Logger

	stopping context.Context // ends when the stop begins
	stop     context.CancelFunc
	tasks    panics.Tasks // connections, until their sessions are closed

	groups groupWatch

	methods map[string]*methodCounts
}

// New creates a server. Connections are served once Run is called.
func New(o Options) *Server {
	l := o.Listener
	s := &Server{opts: o, catalog: l.Gateway.Catalog(), gateway: l.Gateway, log: l.Log, methods: newMethodCounts()}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.maxRequest = int64(max(maxRequestBytes, 2*s.catalog.Config().MaxMessageBytes))
	s.grpc = grpc.NewServer(
		grpc.Creds(handshaker{server: s}), grpc.InTapHandle(s.beginCall), grpc.WaitForHandlers(true),
		grpc.UnaryInterceptor(s.interceptUnary), grpc.StreamInterceptor(s.interceptStream),
		grpc.MaxRecvMsgSize(int(s.maxRequest)), grpc.MaxHeaderListSize(maxHeaderBytes), grpc.MaxConcurrentStreams(maxCalls),
		grpc.ReadBufferSize(readBufferBytes), grpc.StaticStreamWindowSize(callWindowBytes), grpc.StaticConnWindowSize(windowBytes),
		grpc.ConnectionTimeout(frontend.SignInTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: pingTime, Timeout: pingTime, MaxConnectionIdle: l.IdleTime()}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Millisecond, PermitWithoutStream: true}),
	)
	s.grpc.RegisterService(s.withGrownStacks(v2.MessagingService_ServiceDesc), s)
	return s
}

// Run serves until ctx ends. Then it sends GOAWAY, ends long polls and telemetry streams, and lets other calls finish. It is called once.
func (s *Server) Run(ctx context.Context) error {
	defer s.tasks.Wait()
	s.tasks.Go(s.log, s.pushGroupChanges)
	var serving panics.Group
	var err error
	serving.Go(func() { err = s.grpc.Serve(s.opts.Listener) })
	<-ctx.Done()
	s.stop()
	defer panics.AfterFunc(s.log, frontend.ShutdownTimeout, s.grpc.Stop).Stop()
	s.grpc.GracefulStop()
	serving.Wait()
	if errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

// untilStop returns a context that also ends when the server stops.
func (s *Server) untilStop(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	release := context.AfterFunc(s.stopping, cancel)
	return ctx, func() { release(); cancel() }
}

func (s *Server) interceptUnary(ctx context.Context, request any, info *grpc.UnaryServerInfo, serve grpc.UnaryHandler) (response any, err error) {
	defer func() { s.methods[info.FullMethod].count(statusIn(response), err) }()
	defer s.recoverCall(&err)
	defer connectionOf(ctx).enterCall().leaveCall()
	return serve(ctx, request)
}

func (s *Server) interceptStream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, serve grpc.StreamHandler) (err error) {
	counted := &countedStream{ServerStream: stream, counts: s.methods[info.FullMethod], decode: stream.RecvMsg}
	if r := s.newRequestReader(stream.Context(), info.IsClientStream); r != nil {
		defer r.close()
		r.polls = !info.IsClientStream
		counted.decode, counted.reader = r.decode, r
	}
	defer func() { counted.end(err) }()
	defer s.recoverCall(&err)
	defer connectionOf(stream.Context()).enterCall().leaveCall()
	return serve(service, counted)
}

// recoverCall confines a panic to its call.
func (s *Server) recoverCall(err *error) {
	if s.opts.Listener.ReportPanic(recover()) {
		*err = status.Error(codes.Internal, "the server has failed at this call: see its log")
	}
}
