package grpcapi

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	// maxQueuedBytes bounds the commands that wait for a client which does not read. More are dropped: checks are repeated.
	maxQueuedBytes = 16 << 20
	// registerTime is how long the answer to settings waits for the leaders. Clients give up on it after 3 s.
	registerTime = time.Second
)

// telemetryStream is the stream on which the server speaks first. It has a writing goroutine only while commands wait.
type telemetryStream struct {
	grpc    v2.MessagingService_TelemetryServer
	log     *slog.Logger
	writing panics.Tasks

	mu      sync.Mutex // guards the following
	queue   []*v2.TelemetryCommand
	bytes   int // queued or being written
	ended   bool
	answers map[string]chan<- *v2.TelemetryCommand // by nonce
}

// Telemetry answers each frame of settings, and carries the server's commands and their answers.
func (s *Server) Telemetry(stream v2.MessagingService_TelemetryServer) error {
	ctx := stream.Context()
	c, err := s.begin(ctx)
	if err != nil {
		return streamError(err)
	}
	if c.terminated.Load() {
		return nil // the Java client may reopen a failed stream while it closes, and then waits for that stream without a time limit
	}
	t := &telemetryStream{grpc: stream, log: s.log}
	defer c.endStream(t)
	for {
		command, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if command.GetSettings() == nil {
			t.answered(command)
			continue
		}
		if err := s.onOwnStack(func() error { return c.takeSettings(ctx, t, command.GetSettings()) }); err != nil {
			return streamError(err)
		}
	}
}

// streamError ends a telemetry stream. A frame with only a status would be ignored by some clients, and break others.
func streamError(err error) error {
	s, code := statusOf(err), codes.InvalidArgument
	switch {
	case s.GetCode() == v2.Code_UNAUTHORIZED:
		code = codes.Unauthenticated
	case s.GetCode() == v2.Code_FORBIDDEN:
		code = codes.PermissionDenied
	case s.GetCode() >= v2.Code_INTERNAL_ERROR:
		code = codes.Internal
	}
	return status.Errorf(code, "%v: %s", s.GetCode(), s.GetMessage())
}

// takeSettings registers a client by its settings, and answers with the server's. Refusals of its topics or its group are left to the calls that use them.
func (c *client) takeSettings(ctx context.Context, t *telemetryStream, settings *v2.Settings) error {
	register, group, err := c.registration(settings)
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.settings, c.stream, c.clientType = settings, t, settings.GetClientType()
	expired := c.closed
	c.mu.Unlock()
	if expired {
		return refuse(v2.Code_REQUEST_TIMEOUT, "the stream had no settings within client-expiry: open a new one")
	}
	c.server.groups.watch(c, group)
	ctx, cancel := context.WithTimeout(ctx, registerTime)
	defer cancel()
	if err := c.beat(ctx, register); err != nil && refusal.Of(err).Reason == refusal.Unauthenticated {
		return err
	}
	c.sendSettings()
	return nil
}

func (c *client) endStream(t *telemetryStream) {
	c.mu.Lock()
	if c.stream == t {
		c.stream = nil
		c.server.groups.watch(c, "")
	}
	c.mu.Unlock()
	t.mu.Lock()
	t.ended = true
	t.mu.Unlock()
	t.writing.Wait()
}

// telemetry returns the client's stream, or nil.
func (c *client) telemetry() *telemetryStream {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stream
}

// send queues a command without blocking, and reports whether it has. t may be nil.
func (t *telemetryStream) send(command *v2.TelemetryCommand) bool {
	if t == nil {
		return false
	}
	command.Status = statusOK // the Python client drops a frame without one
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended || t.bytes > maxQueuedBytes {
		return false
	}
	if t.bytes == 0 {
		t.writing.Go(t.log, t.write)
	}
	t.queue, t.bytes = append(t.queue, command), t.bytes+proto.Size(command)
	return true
}

// write sends the queued commands until there are none.
func (t *telemetryStream) write() {
	for written := 0; ; {
		t.mu.Lock()
		queue := t.queue
		t.queue, t.bytes, written = nil, t.bytes-written, 0
		t.mu.Unlock()
		if len(queue) == 0 {
			return
		}
		for _, command := range queue {
			written += proto.Size(command)
			_ = t.grpc.Send(command) // a failure ends the stream, and Telemetry returns it
		}
	}
}

var errNoStream = errors.New("its telemetry stream is closed, or the client does not read it")

// ask sends a command and waits for the answer with its nonce. t may be nil.
func (t *telemetryStream) ask(ctx context.Context, nonce string, command *v2.TelemetryCommand) (*v2.TelemetryCommand, error) {
	if t == nil {
		return nil, errNoStream
	}
	answer := make(chan *v2.TelemetryCommand, 1)
	t.mu.Lock()
	if t.answers == nil {
		t.answers = map[string]chan<- *v2.TelemetryCommand{}
	}
	t.answers[nonce] = answer
	t.mu.Unlock()
	defer t.take(nonce)
	if !t.send(command) {
		return nil, errNoStream
	}
	select {
	case got := <-answer:
		return got, nil
	case <-t.grpc.Context().Done():
		return nil, errNoStream
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// take removes the waiter for a nonce, and returns the waiter's channel or nil.
func (t *telemetryStream) take(nonce string) chan<- *v2.TelemetryCommand {
	t.mu.Lock()
	defer t.mu.Unlock()
	waiting := t.answers[nonce]
	delete(t.answers, nonce)
	return waiting
}

// answered passes a client's frame to the goroutine that waits for it. Other frames are ignored.
func (t *telemetryStream) answered(command *v2.TelemetryCommand) {
	// A frame has one of them. The Node.js client answers with the command itself.
	nonce := command.GetThreadStackTrace().GetNonce() + command.GetVerifyMessageResult().GetNonce() + command.GetVerifyMessageCommand().GetNonce()
	if waiting := t.take(nonce); waiting != nil {
		waiting <- command
	}
}
