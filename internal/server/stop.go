package server

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/daemon"
)

// stopRequestsTime is how long a stop waits for requests in all. The rest of daemon.GracePeriod is for the last checkpoints.
const stopRequestsTime = 6 * time.Second

// limitStop interrupts the requests that are left stopRequestsTime after ctx has ended. The services stop one after the other, and on a node that is
// cut off each would wait its whole time. The caller calls done when all have stopped.
func (n *Server) limitStop(ctx context.Context) (done func()) {
	var waiting sync.WaitGroup
	waiting.Go(func() {
		select {
		case <-ctx.Done():
		case <-n.requests.Done():
		}
		if period.Sleep(n.requests, stopRequestsTime) {
			n.log.Warn("the stop interrupts the requests that are still under way", "limit", stopRequestsTime.String())
			n.endRequests()
			n.router.Interrupt()
		}
	})
	return func() {
		n.endRequests()
		waiting.Wait()
	}
}

// runGateways serves the clients of gRPC and Kafka until ctx ends. Both finish their requests at the same time.
func (n *Server) runGateways(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.grpc.Run(ctx) })
	if n.port(daemon.ListenerKafka) != 0 {
		g.Go(func() error { return n.kafka.Run(ctx) })
	}
	return g.Wait()
}
