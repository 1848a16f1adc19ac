package bench

import (
	"context"
	"net"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
)

// ServeEcho answers gRPC sends with their message IDs until ctx ends, and stores nothing. It has grpc-go's default options, so it shows what
// the library alone costs.
func ServeEcho(ctx context.Context, l net.Listener) error {
	s := grpc.NewServer(grpc.WaitForHandlers(true))
	v2.RegisterMessagingServiceServer(s, echo{})
	defer s.Stop()
	defer context.AfterFunc(ctx, s.Stop)()
	err := s.Serve(l)
	if ctx.Err() == nil {
		return err
	}
	return nil
}

type echo struct {
	v2.UnimplementedMessagingServiceServer
}

var statusOK = &v2.Status{Code: v2.Code_OK}

func (echo) SendMessage(_ context.Context, r *v2.SendMessageRequest) (*v2.SendMessageResponse, error) {
	answer := &v2.SendMessageResponse{Status: statusOK}
	for _, m := range r.GetMessages() {
		answer.Entries = append(answer.Entries, &v2.SendResultEntry{Status: statusOK, MessageId: m.GetSystemProperties().GetMessageId()})
	}
	return answer, nil
}

func (echo) Heartbeat(context.Context, *v2.HeartbeatRequest) (*v2.HeartbeatResponse, error) {
	return &v2.HeartbeatResponse{Status: statusOK}, nil
}

func (echo) Telemetry(stream v2.MessagingService_TelemetryServer) error {
	for {
		command, err := stream.Recv()
		if err != nil {
			return err
		}
		command.Status = statusOK
		if err := stream.Send(command); err != nil {
			return err
		}
	}
}
