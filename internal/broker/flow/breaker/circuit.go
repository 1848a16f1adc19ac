package breaker

import (
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

const (
	firstPause = 5_000
	maxPause   = 300_000
	// probeSize is the number of messages of any kind that a probe lets through. The probe then lets as many new messages through, so that
	// poison messages alone cannot make it fail.
	probeSize = 5
	// probeEnd is the time without a further delivery after which a probe whose messages have all failed is over.
	probeEnd = 1_000
	// sendBackTime is how long a pulled message may take to fail. Clients that pull report no success.
	sendBackTime = 10_000
	// recoveryTime is how long a group whose delivery is not blocked must be healthy for its breaker to close, in ms.
	recoveryTime = 60_000
	maxEvents    = 20
)

// Event is an entry of a breaker's history.
type Event struct {
	At        time.Time `json:"at"`
	What      string    `json:"what" enum:"tripped,recovered,opened,closed" doc:"The breaker has tripped or recovered by itself, or a user has opened or closed it."`
	User      string    `json:"user,omitempty"`
	Failed    int64     `json:"failed,omitempty" doc:"First deliveries that had failed within 30 s."`
	Delivered int64     `json:"delivered,omitempty" doc:"First deliveries in that time."`
}

// The kinds of events.
const (
	Tripped   = "tripped"
	Recovered = "recovered"
	Opened    = "opened"
	Closed    = "closed"
)

// record is the part of a circuit that is stored.
type record struct {
	Trip    *Event  `json:"trip,omitempty"` // nil: the breaker is closed
	Probes  int     `json:"probes,omitempty"`
	Pause   int64   `json:"pause_ms,omitempty"`
	Until   int64   `json:"until_ms,omitempty"` // the end of the pause
	History []Event `json:"history,omitempty"`  // the oldest first; never changed in place
}

// circuit is the breaker of one group. Its methods require mu.
type circuit struct {
	mu sync.Mutex
	record
	changed bool // since the record was stored
	window  window
	probe   probe
	blocks  bool  // the group is configured for blocking, as of the last call of advance
	lastBad int64 // when most deliveries had last failed
}

// probe counts the trial deliveries since the end of the breaker's pause.
type probe struct {
	taken, failed int
	last          int64 // the time of the latest delivery
	pulled        bool
	pulls         [2 * probeSize]probePull
}

// probePull records the messages that one pull has taken during a probe. An unused probePull has no messages.
type probePull struct {
	queue    *queue.Queue
	offset   int64
	messages int
}

// retract removes from the probe the messages that a reader pulls again. The first response was dropped, as in a rebalance, so the absence
// of a failure does not mean success.
func (p *probe) retract(r readgate.Reader) {
	for i, e := range p.pulls {
		if e.messages > 0 && e.queue == r.Queue && e.offset >= r.Offset {
			p.taken, p.pulls[i] = p.taken-e.messages, probePull{}
		}
	}
}

func (p *probe) deliver(now int64, r readgate.Reader, d readgate.Delivery) {
	p.taken, p.last, p.pulled = p.taken+d.Messages, now, p.pulled || !d.Leased
	if i := slices.Index(p.pulls[:], probePull{}); i >= 0 && !d.Leased && d.Messages > 0 {
		p.pulls[i] = probePull{queue: r.Queue, offset: r.Offset, messages: d.Messages}
	}
}

func (c *circuit) recordEvent(e Event) {
	kept := c.History[max(len(c.History)-maxEvents+1, 0):]
	c.History, c.changed = append(slices.Clip(kept), e), true
}

// pause begins the next pause, which is twice as long as the last one.
func (c *circuit) pause(now int64) {
	c.Pause = min(max(2*c.Pause, firstPause), maxPause)
	c.Until, c.probe, c.changed = now+c.Pause, probe{}, true
}

func (c *circuit) trip(now, failed, delivered int64) {
	// A breaker that trips again soon after it has recovered goes on with its pauses.
	if n := len(c.History); n == 0 || c.History[n-1].What != Recovered || now-c.History[n-1].At.UnixMilli() > maxPause {
		c.Pause = 0
	}
	c.Trip = &Event{At: timeOf(now), What: Tripped, Failed: min(failed, delivered), Delivered: delivered}
	c.recordEvent(*c.Trip)
	c.pause(now)
}

func (c *circuit) close(now int64, what, user string) {
	c.Trip, c.Probes, c.Until, c.probe, c.window = nil, 0, 0, probe{}, window{}
	c.recordEvent(Event{At: timeOf(now), What: what, User: user})
}

func (c *circuit) deliver(now int64, r readgate.Reader, d readgate.Delivery) {
	c.window.deliver(now, d.First)
	if c.Trip != nil && now >= c.Until {
		c.probe.deliver(now, r, d)
	}
}

func (c *circuit) fail(now int64, f Failure) {
	if c.Trip != nil && c.probe.last != 0 && f.Delivered >= c.Until {
		c.probe.failed++
	}
	if !f.First {
		return
	}
	if failed, delivered := c.window.fail(now, f.Delivered); delivered >= minDeliveries && 2*failed > delivered {
		c.lastBad = now
		if c.Trip == nil {
			c.trip(now, failed, delivered)
		}
	}
}

// advance makes the changes that depend on time alone. A probe succeeds if one of its messages does.
func (c *circuit) advance(now int64, blocks bool) {
	p := &c.probe
	c.blocks = blocks
	switch allFailed := p.failed >= p.taken; {
	case c.Trip == nil:
	case !blocks:
		if c.lastBad, *p = min(c.lastBad, now), (probe{}); now-c.lastBad >= recoveryTime {
			c.close(now, Recovered, "")
		}
	case c.Until-now > c.Pause || p.last-now > probeEnd: // the clock was set back
		c.Until, *p = now, probe{}
	case p.last == 0:
	case allFailed && now-p.last >= probeEnd, !p.pulled && now-p.last >= maxPause:
		c.Probes++
		c.pause(now)
	case !allFailed && p.pulled && now-p.last >= sendBackTime:
		c.close(now, Recovered, "")
	}
}

// grant decides how much a reader may take while its group is blocked by a tripped breaker.
func (c *circuit) grant(now int64, retryTopic bool) readgate.Grant {
	if c.Trip == nil {
		return readgate.Grant{}
	}
	if now < c.Until {
		return readgate.Grant{Wait: time.Duration(c.Until-now) * time.Millisecond}
	}
	switch taken := c.probe.taken; {
	case taken < probeSize:
		return readgate.Grant{Max: probeSize - taken}
	case taken < 2*probeSize && !retryTopic:
		return readgate.Grant{Max: 2*probeSize - taken, NoRetries: true}
	}
	return readgate.Grant{Wait: time.Second}
}

func (c *circuit) status(now int64) sample.Breaker {
	if c.Trip == nil {
		return sample.Breaker{State: sample.BreakerClosed}
	}
	b := sample.Breaker{State: sample.BreakerProbing, Since: c.Trip.At, Failed: c.Trip.Failed, Delivered: c.Trip.Delivered, Probes: c.Probes}
	if !c.blocks {
		b.State = sample.BreakerFailing
	} else if now < c.Until {
		b.State, b.NextProbe = sample.BreakerOpen, timeOf(c.Until)
	}
	return b
}

func timeOf(ms int64) time.Time { return time.UnixMilli(ms).UTC() }
