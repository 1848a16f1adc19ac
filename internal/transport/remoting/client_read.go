package remoting

import (
	"context"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// read reads whenever this goroutine has the read permit, until the connection is over. Then it ends the remaining calls.
func (c *Client) read() {
	defer close(c.done)
	for range c.permit.own {
		if err := c.serve(); err != nil {
			c.fail(fmt.Errorf("read: %w", err))
			break
		}
	}
	c.mu.Lock()
	c.permit.watch.Stop()
	calls := c.calls.takeIf(func(*pendingCall) bool { return true })
	err := c.closedErr()
	c.mu.Unlock()
	for i := range calls {
		calls[i].finish(nil, err)
	}
}

// serve reads, and calls everybody who waits for an answer, until Calls may read, or for ever. The connection is over after an error.
func (c *Client) serve() error {
	c.conn.SetReadDeadline(time.Time{}) // a Call's was there
	c.in.called = false
	for {
		if c.ticked.Load() {
			c.timeOut()
		}
		used, err := c.dispatch()
		c.in.drop(used)
		if err == nil {
			err = c.in.err
		}
		if err != nil {
			return err
		}
		if c.in.called && c.lend() {
			return nil
		}
		if !c.in.fill(c.conn) {
			c.conn.SetReadDeadline(time.Time{})
		}
	}
}

// lend frees the read permit for Calls, if nothing else waits for input.
func (c *Client) lend() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.idle() {
		return false
	}
	c.permit.lend()
	return true
}

// dispatch takes the whole frames that have come and returns their length.
func (c *Client) dispatch() (n int, err error) {
	if c.in.kept == 0 {
		return 0, nil
	}
	c.cork()
	defer c.uncork()
	for {
		frame, cmd, err := c.in.frame(n)
		if frame == nil || err != nil {
			return n, err
		}
		n += len(frame)
		if cmd.IsResponse() {
			c.answer(frame, cmd)
		} else if c.o.OnRequest != nil {
			c.request(cmd)
		}
	}
}

// cork leaves out unwritten while callbacks run, so that what they add leaves in one write.
func (c *Client) cork() {
	c.mu.Lock()
	c.corked = true
	c.mu.Unlock()
}

// AfterAnswers calls f as a callback behind those of the answers that have been read, or at once if none are being dispatched.
func (c *Client) AfterAnswers(f func()) {
	c.mu.Lock()
	later := c.corked
	if later {
		c.after = append(c.after, f)
	}
	c.mu.Unlock()
	if !later {
		f()
	}
}

// uncork lets another goroutine write out. If the reading goroutine waited for the server to read, while the server waits for the client to
// read, both would deadlock.
func (c *Client) uncork() {
	c.mu.Lock()
	for len(c.after) > 0 {
		after := c.after
		c.after = nil
		c.mu.Unlock()
		for _, f := range after {
			f()
		}
		c.mu.Lock()
	}
	c.corked = false
	c.flushSoon()
	c.drained.Broadcast()
	c.mu.Unlock()
}

// answer gives an answer to whoever waits for it.
func (c *Client) answer(frame []byte, cmd *protocol.Command) {
	c.mu.Lock()
	p, ok := c.calls.take(cmd.Opaque)
	c.mu.Unlock()
	c.in.called = ok && p.ch != nil
	switch {
	case !ok:
	case p.fn != nil:
		p.fn(cmd, nil)
	default:
		p.answer(frame, cmd)
	}
}

// answer ends a Call or Ask.
func (p *pendingCall) answer(frame []byte, cmd *protocol.Command) {
	if p.take == nil {
		p.finish(copyCommand(frame))
		return
	}
	p.take(cmd)
	p.finish(nil, nil)
}

// request gives a request of the server to OnRequest.
func (c *Client) request(cmd *protocol.Command) {
	reply := c.o.OnRequest(c, cmd)
	if reply == nil || cmd.IsOneway() {
		return
	}
	out := *reply
	out.Opaque = cmd.Opaque
	out.Flag = out.Flag&^protocol.FlagOneway | protocol.FlagResponse
	c.mu.Lock()
	c.out.bytes = out.Append(c.out.bytes)
	c.mu.Unlock()
}

// finish ends a call.
func (p *pendingCall) finish(cmd *protocol.Command, err error) {
	if p.fn != nil {
		p.fn(cmd, err)
		return
	}
	p.ch <- callResult{cmd, err}
}

// tick starts the timer of the calls of Go, if it does not run. mu is held.
func (c *Client) tick() {
	if c.ticking {
		return
	}
	c.ticking = true
	// The reading goroutine calls back, so the timer only ends a read.
	time.AfterFunc(c.o.Timeout/callTicks, func() {
		c.ticked.Store(true)
		c.mu.Lock()
		c.permit.take()
		c.mu.Unlock()
		c.interrupt()
	})
}

// timeOut ends the calls of Go whose time is over.
func (c *Client) timeOut() {
	c.mu.Lock()
	c.ticked.Store(false)
	c.ticking = false
	c.calls.ticks++
	now := c.calls.ticks
	old := c.calls.takeIf(func(p *pendingCall) bool { return p.fn != nil && now-p.tick > p.ticks })
	if c.calls.async > 0 {
		c.tick()
	}
	c.corked = true
	c.mu.Unlock()
	defer c.uncork()
	for i := range old {
		old[i].finish(nil, fmt.Errorf("call %s: %w", c.conn.RemoteAddr(), context.DeadlineExceeded))
	}
}
