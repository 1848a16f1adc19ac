package bench

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"errors"
	"fmt"
	"math"
	"os"
	"sync"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

const (
	clientVersion     = "5.1.4" // of the stubs; Apache's proxy decides by the version
	callTime          = 30 * time.Second
	heartbeatInterval = 10 * time.Second
)

// ErrNoGRPC says that an endpoint cannot be reached, or does not speak gRPC.
var ErrNoGRPC = errors.New("no gRPC server answers")

// A grpcLink is a registered client: a connection with a telemetry stream and heartbeats.
type grpcLink struct {
	v2.MessagingServiceClient
	conn   *grpc.ClientConn
	life   context.Context // has the headers of every call
	cancel context.CancelFunc
	group  *v2.Resource // nil for a producer
	side   sync.WaitGroup
}

// newGRPCLink connects to the endpoint of a connection number, and returns when the server has answered the settings.
func newGRPCLink(ctx context.Context, t *Target, number int, settings *v2.Settings) (*grpcLink, error) {
	addr, security := t.Endpoints[number%len(t.Endpoints)], insecure.NewCredentials()
	if t.TLS != nil {
		security = credentials.NewTLS(t.TLS)
	}
	conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(security), grpc.WithNoProxy(), grpc.WithDisableRetry(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, err)
	}
	l := &grpcLink{MessagingServiceClient: v2.NewMessagingServiceClient(conn), conn: conn, group: settings.GetSubscription().GetGroup()}
	l.life, l.cancel = context.WithCancel(metadata.NewOutgoingContext(context.WithoutCancel(ctx), grpcHeaders(&t.Credentials)))
	starting, started := context.WithTimeout(ctx, callTime)
	defer started()
	defer context.AfterFunc(starting, l.cancel)()
	if err := l.register(settings); err != nil {
		l.disconnect()
		if status.Code(err) == codes.Unavailable {
			return nil, fmt.Errorf("%w at %s: %s", ErrNoGRPC, addr, status.Convert(err).Message())
		}
		return nil, fmt.Errorf("start a gRPC client at %s: %w", addr, err)
	}
	return l, nil
}

// grpcHeaders identify a new client. The signature covers only the date, so it serves all calls.
func grpcHeaders(c *protocol.Credentials) metadata.MD {
	date := time.Now().UTC().Format("20060102T150405Z")
	md := metadata.Pairs("x-mq-client-id", fmt.Sprintf("metaq-bench@%d@%s", os.Getpid(), rand.Text()[:10]), "x-mq-language", "GO",
		"x-mq-client-version", clientVersion, "x-mq-protocol", "v2", "x-mq-date-time", date)
	if c.AccessKey != "" {
		mac := hmac.New(sha1.New, []byte(c.SecretKey))
		mac.Write([]byte(date))
		md.Set("authorization", fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s, SignedHeaders=x-mq-date-time, Signature=%X", c.AccessKey, mac.Sum(nil)))
	}
	return md
}

// register exchanges the settings, and starts the heartbeats.
func (l *grpcLink) register(settings *v2.Settings) error {
	settings.RequestTimeout = durationpb.New(3 * time.Second)
	settings.UserAgent = &v2.UA{Language: v2.Language_GOLANG, Version: clientVersion, Platform: "metaq bench"}
	telemetry, err := l.Telemetry(l.life)
	if err != nil {
		return err
	}
	_ = telemetry.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: settings}}) // Recv has the error
	answer, err := telemetry.Recv()
	if err := outcome(answer, err); err != nil {
		return err
	}
	beat := &v2.HeartbeatRequest{Group: l.group, ClientType: settings.GetClientType()}
	if err := outcome(l.Heartbeat(l.life, beat)); err != nil {
		return err
	}
	l.side.Go(func() {
		for err := error(nil); err == nil; {
			_, err = telemetry.Recv() // a load generator answers no commands
		}
	})
	l.side.Go(func() {
		tick := time.NewTicker(heartbeatInterval)
		defer tick.Stop()
		for {
			select {
			case <-l.life.Done():
				return
			case <-tick.C:
				_, _ = l.Heartbeat(l.life, beat) // the calls of the load report a server that fails
			}
		}
	})
	return nil
}

// close unregisters the client, and waits for its goroutines.
func (l *grpcLink) close() {
	ctx, cancel := context.WithTimeout(l.life, time.Second)
	defer cancel()
	_, _ = l.NotifyClientTermination(ctx, &v2.NotifyClientTerminationRequest{Group: l.group}) // otherwise the registration expires
	l.disconnect()
}

func (l *grpcLink) disconnect() {
	l.cancel()
	_ = l.conn.Close() // the results are complete
	l.side.Wait()
}

// statusError is an answer whose status is not OK.
type statusError struct{ status *v2.Status }

func (e statusError) Error() string {
	return e.status.GetCode().String() + ": " + e.status.GetMessage()
}

// outcome is the error of a call, or of the status in its answer.
func outcome(answer interface{ GetStatus() *v2.Status }, err error) error {
	if err == nil && answer.GetStatus().GetCode() != v2.Code_OK {
		return statusError{answer.GetStatus()}
	}
	return err
}

// classify names the error of a call. It is fatal if the connection is lost.
func classify(err error) (code, remark string, fatal bool) {
	if e, ok := errors.AsType[statusError](err); ok {
		return e.status.GetCode().String(), e.status.GetMessage(), false
	}
	s := status.Convert(err)
	return "gRPC " + s.Code().String(), s.Message(), s.Code() == codes.Unavailable
}
