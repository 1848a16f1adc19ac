package amqp

import (
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// ackTimeout closes a channel whose client leaves a delivery unsettled for too long.
type ackTimeout struct {
	checking sync.Mutex // held during a check
	// The channel's lock guards the following.
	timer *time.Timer // nil while no check is planned
	due   time.Time
}

func (ch *channel) timeoutOf(u *unsettled) time.Duration {
	if u.consumer != nil && u.consumer.ackTimeout > 0 {
		return u.consumer.ackTimeout
	}
	return ch.conn.client.AckTimeout(u.Queue)
}

// watchTimeout plans a check for a delivery, unless an earlier one is planned. REQUIRES: mu.
func (ch *channel) watchTimeout(u *unsettled) {
	t, due := &ch.timeout, u.since.Add(ch.timeoutOf(u))
	switch {
	case ch.closed:
	case t.timer == nil:
		t.due, t.timer = due, panics.AfterFunc(ch.conn.server.opts.Listener.Log, time.Until(due), ch.checkTimeout)
	case due.Before(t.due):
		t.due = due
		t.timer.Reset(time.Until(due))
	}
}

func (ch *channel) checkTimeout() {
	ch.timeout.checking.Lock()
	defer ch.timeout.checking.Unlock()
	if u := ch.closeIfOverdue(); u != nil {
		ch.requeueNow(func(*unsettled) bool { return true }) // a client that hangs does not answer channel.close
		ch.stopConsumers()
		e := wire.Errorf(wire.PreconditionFailed, 0, "delivery acknowledgement on channel %d timed out. Timeout value used: %d ms "+
			"(x-consumer-timeout, or the setting consumer-timeout)", ch.number, ch.timeoutOf(u).Milliseconds())
		ch.conn.out.method(e.CloseMethod(ch.number))
	}
}

// closeIfOverdue marks the channel as closed and returns a delivery whose time is over, or else plans the next check.
func (ch *channel) closeIfOverdue() *unsettled {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	ch.timeout.timer = nil
	for e := ch.unsettled.Front(); e != nil && !ch.closed; e = e.Next() {
		u := e.Value.(*unsettled)
		if time.Since(u.since) >= ch.timeoutOf(u) {
			ch.closed = true
			return u
		}
		ch.watchTimeout(u)
	}
	return nil
}

// stopTimeout returns when no check of a closed channel uses the connection any more.
func (ch *channel) stopTimeout() {
	ch.timeout.checking.Lock()
	defer ch.timeout.checking.Unlock()
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if ch.timeout.timer != nil {
		ch.timeout.timer.Stop()
	}
}
