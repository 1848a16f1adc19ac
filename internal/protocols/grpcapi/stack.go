package grpcapi

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"github.com/metaqio/metaq/internal/base/panics"
)

// Each call starts on a new goroutine. Doubling its stack twice, deep in the call, takes a quarter of the time of a send, so the stack grows once at
// the start, when it has few frames to copy. gRPC's own workers would keep their stacks, but every telemetry stream would occupy one for good.

// callStackBytes makes the runtime choose a stack of 16 KiB, the largest size that it caches.
const callStackBytes = 9 << 10

// growStack needs a large frame. The index keeps the compiler from removing the array.
//
//go:noinline
func growStack(index int) byte {
	var frame [callStackBytes]byte
	frame[index] = 1
	return frame[0]
}

// withGrownStacks returns a service whose unary methods begin with growStack, and read with a requestReader.
func (s *Server) withGrownStacks(service grpc.ServiceDesc) *grpc.ServiceDesc {
	service.Methods = slices.Clone(service.Methods)
	for i, method := range service.Methods {
		service.Methods[i].Handler = func(server any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (_ any, err error) { //nolint:revive // gRPC's signature
			growStack(0)
			defer s.recoverCall(&err) // the request is decoded before the interceptor runs
			if r := s.newRequestReader(ctx, false); r != nil {
				defer r.close()
				decode = r.decode
			}
			return method.Handler(server, ctx, decode, intercept)
		}
	}
	return &service
}

// onOwnStack runs f on another goroutine and waits for it, so that the goroutine of an idle stream keeps a small stack.
func (s *Server) onOwnStack(f func() error) (err error) {
	var running panics.Group
	running.Go(func() {
		defer s.recoverCall(&err)
		err = f()
	})
	running.Wait()
	return err
}
