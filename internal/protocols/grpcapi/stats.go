package grpcapi

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// methodCounts counts the calls of one method by their status.
type methodCounts struct {
	name string
	ok   atomic.Int64

	mu     sync.Mutex // guards others
	others map[string]int64
}

// newMethodCounts creates the counters of all methods, by full name. The map is never changed.
func newMethodCounts() map[string]*methodCounts {
	service, all := &v2.MessagingService_ServiceDesc, map[string]*methodCounts{}
	add := func(name string) {
		all["/"+service.ServiceName+"/"+name] = &methodCounts{name: name, others: map[string]int64{}}
	}
	for _, m := range service.Methods {
		add(m.MethodName)
	}
	for _, s := range service.Streams {
		add(s.StreamName)
	}
	return all
}

// statusIn returns the status of a response or frame, or nil.
func statusIn(response any) *v2.Status {
	if r, ok := response.(interface{ GetStatus() *v2.Status }); ok {
		return r.GetStatus()
	}
	return nil
}

// count counts a call by the status in its response or, without one, by gRPC's own code.
func (m *methodCounts) count(s *v2.Status, err error) {
	if s.GetCode() == v2.Code_OK || s == nil && err == nil {
		m.ok.Add(1)
		return
	}
	name := s.GetCode().String()
	if s == nil {
		name = "grpc-" + status.Code(err).String()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.others[name]++
}

// countedStream counts a call with its first status, so that a telemetry stream counts while it is open.
type countedStream struct {
	grpc.ServerStream
	counts  *methodCounts
	counted bool
	decode  func(any) error
	reader  *requestReader // nil if gRPC reads the requests
}

// Context implements [grpc.ServerStream]. The long poll of a large request ends when other requests need its memory.
func (c *countedStream) Context() context.Context {
	if c.reader != nil && c.reader.waitCtx != nil {
		return c.reader.waitCtx
	}
	return c.ServerStream.Context()
}

// RecvMsg implements [grpc.ServerStream].
func (c *countedStream) RecvMsg(request any) error { return c.decode(request) }

// SendMsg implements [grpc.ServerStream].
func (c *countedStream) SendMsg(frame any) error {
	if !c.counted {
		if s := statusIn(frame); s != nil {
			c.counted = true
			c.counts.count(s, nil)
		}
	}
	return c.ServerStream.SendMsg(frame)
}

// end counts a call that has sent no status.
func (c *countedStream) end(err error) {
	if !c.counted {
		c.counts.count(nil, err)
	}
}

// Requests calls f with the number of calls so far by method and status, in a stable order. Only OK is listed before its first call.
func (s *Server) Requests(f func(method, status string, calls int64)) {
	for _, method := range slices.Sorted(maps.Keys(s.methods)) {
		m := s.methods[method]
		m.mu.Lock()
		counts := maps.Clone(m.others)
		m.mu.Unlock()
		counts[v2.Code_OK.String()] = m.ok.Load()
		for _, name := range slices.Sorted(maps.Keys(counts)) {
			f(m.name, name, counts[name])
		}
	}
}

// Connections returns the number of open connections.
func (s *Server) Connections() int64 { return s.opts.Listener.Stats().Open }
