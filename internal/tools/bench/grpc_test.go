package bench

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
)

// grpcFake is one queue behind gRPC. Its store function decides what is kept of each message.
type grpcFake struct {
	echo
	store  func(n int, m *v2.Message) []*v2.Message
	refuse v2.Code // of sends

	mu          sync.Mutex
	sent, acked int
	queue       []*v2.Message
}

func (f *grpcFake) SendMessage(ctx context.Context, r *v2.SendMessageRequest) (*v2.SendMessageResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refuse != 0 {
		return &v2.SendMessageResponse{Status: &v2.Status{Code: f.refuse, Message: "not today"}}, nil
	}
	for _, m := range r.Messages {
		f.sent++
		f.queue = append(f.queue, f.store(f.sent, m)...)
	}
	return f.echo.SendMessage(ctx, r)
}

func (f *grpcFake) ReceiveMessage(r *v2.ReceiveMessageRequest, stream v2.MessagingService_ReceiveMessageServer) error {
	f.mu.Lock()
	n := min(len(f.queue), int(r.BatchSize))
	messages := f.queue[:n]
	f.queue = f.queue[n:]
	f.mu.Unlock()
	if n == 0 {
		<-stream.Context().Done()
	}
	stream.Send(&v2.ReceiveMessageResponse{Content: &v2.ReceiveMessageResponse_Status{Status: statusOK}})
	for _, m := range messages {
		stream.Send(&v2.ReceiveMessageResponse{Content: &v2.ReceiveMessageResponse_Message{Message: m}})
	}
	return nil
}

func (f *grpcFake) AckMessage(_ context.Context, r *v2.AckMessageRequest) (*v2.AckMessageResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.acked += len(r.Entries)
	return &v2.AckMessageResponse{Status: statusOK}, nil
}

func listenGRPC(t *testing.T) (net.Listener, Target) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	return l, Target{Topic: "T", Brokers: []Broker{{Name: "b", Queues: []int32{0}}}, Endpoints: []string{l.Addr().String()}}
}

func (f *grpcFake) serve(t *testing.T) Target {
	l, target := listenGRPC(t)
	s := grpc.NewServer(grpc.WaitForHandlers(true))
	v2.RegisterMessagingServiceServer(s, f)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	return target
}

func TestGRPCSendsAgainstTheEcho(t *testing.T) {
	l, target := listenGRPC(t)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- ServeEcho(ctx, l) }()
	for _, o := range []ProduceOptions{{}, {Connections: 2, InFlight: 8}, {Batch: 10, Delay: time.Second}, {Rate: 1e5, InFlight: 3}} {
		o.Target, o.Count = target, 200
		r, err := Produce(t.Context(), o)
		require.NoError(t, err)
		require.False(t, r.Failed(), "%+v", r)
		require.Equal(t, []any{int64(200), int64(200), ProtocolGRPC}, []any{r.Total, r.Latency.Count, r.Protocol})
	}
	stop()
	require.NoError(t, <-ended)
	_, err := Produce(t.Context(), ProduceOptions{Target: target, Count: 1})
	require.ErrorIs(t, err, ErrNoGRPC)
}

func TestGRPCRefusalsAreCountedByStatus(t *testing.T) {
	f := &grpcFake{refuse: v2.Code_FORBIDDEN}
	r, err := Produce(t.Context(), ProduceOptions{Target: f.serve(t), Count: 10})
	require.NoError(t, err)
	require.Equal(t, []any{map[string]int64{"FORBIDDEN": 10}, "not today", int64(0)}, []any{r.Errors, r.Remark, r.Total})
}

func TestGRPCConsumersFindFaultsAcrossConnections(t *testing.T) {
	for want, fault := range map[string]func(*v2.Message) []*v2.Message{
		"0 missing, 0 duplicates, 0 damaged": func(m *v2.Message) []*v2.Message { return []*v2.Message{m} },
		"1 missing, 0 duplicates, 0 damaged": func(*v2.Message) []*v2.Message { return nil },
		"0 missing, 1 duplicates, 0 damaged": func(m *v2.Message) []*v2.Message { return []*v2.Message{m, m} },
		"1 missing, 0 duplicates, 1 damaged": func(m *v2.Message) []*v2.Message { m.Body[0]++; return []*v2.Message{m} },
	} {
		f := &grpcFake{store: func(n int, m *v2.Message) []*v2.Message {
			if n == 50 {
				return fault(m)
			}
			return []*v2.Message{m}
		}}
		target := f.serve(t)
		_, err := Produce(t.Context(), ProduceOptions{Target: target, Count: 100, Batch: 10})
		require.NoError(t, err)
		f.mu.Lock()
		stored := len(f.queue)
		f.mu.Unlock()
		r, err := Consume(t.Context(), ConsumeOptions{
			Target: target, Starts: [][]Start{{{To: int64(stored), Whole: true}}}, Connections: 3, Batch: 7, AckBatch: 3,
		})
		require.NoError(t, err)
		require.Equal(t, want, fmt.Sprintf("%d missing, %d duplicates, %d damaged", r.Missing, r.Duplicates, r.Damaged))
		f.mu.Lock()
		require.Equal(t, []int{stored, stored}, []int{int(r.Total), f.acked})
		f.mu.Unlock()
	}
}
