package server

import (
	"context"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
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
