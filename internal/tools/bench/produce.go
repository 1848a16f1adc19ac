package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// ProduceOptions describe a load of sends. Target must be set; zero values take the defaults that are named here.
type ProduceOptions struct {
	Target      Target
	Group       string // producer group: "metaq-bench"
	Connections int    // 1; they are assigned to the brokers round-robin
	InFlight    int    // frames that one connection has under way: 1, or 1,024 when there is a rate
	Batch       int    // messages in a frame: 1
	Size        int    // bytes of a body: 100, at least MinSize
	Encoding    protocol.Encoding
	WarmUp      time.Duration // not measured
	Duration    time.Duration // measured; 10 s when there is no Count either
	Count       int64         // messages to be sent, rounded up to whole batches on each connection; 0: as many as the time allows
	// Rate is a fixed schedule, in messages a second over all connections. Each message has a moment at which it is due, whatever
	// became of those before it, and its latency counts from then: a server that stalls is charged for everything that was due. 0
	// is a closed loop: a message is sent when one is answered.
	Rate float64
	// Delay is how long the server keeps each message before it is consumed, to the ms; 0: not at all.
	Delay time.Duration
	// Together has all of them consumed at one moment: that long after the start, warm-up included.
	Together bool
	// Transaction makes a half message of each, which is committed when it is acknowledged; a message counts, and its latency
	// ends, with the answer to the commit. It goes with a closed loop, without batches.
	Transaction bool
	Drain       time.Duration // time for the last answers: 5 s
	Run         uint32        // in each body; a random number
	// Progress, if not nil, is called once a second.
	Progress func(Progress)

	dial dialer
	due  time.Time // see Together
}

func (o ProduceOptions) withDefaults() ProduceOptions {
	o.Group = cmp.Or(o.Group, "metaq-bench")
	o.Connections = cmp.Or(o.Connections, 1)
	if o.Rate > 0 {
		o.InFlight = cmp.Or(o.InFlight, 1024)
	}
	o.InFlight = cmp.Or(o.InFlight, 1)
	o.Batch = cmp.Or(o.Batch, 1)
	o.Size = cmp.Or(o.Size, 100)
	o.Drain = cmp.Or(o.Drain, 5*time.Second)
	if o.Count == 0 {
		o.Duration = cmp.Or(o.Duration, 10*time.Second)
	}
	for o.Run == 0 {
		o.Run = rand.Uint32()
	}
	if o.Together {
		o.due = time.Now().Add(o.Delay)
	}
	if o.dial == nil {
		o.dial = o.Target.dialTCP
	}
	return o
}

// Limits of options.
const (
	maxInFlight    = 1 << 16
	maxConnections = 20_000
	maxMembers     = 32767
)

// Check validates the options, except for the target.
func (o ProduceOptions) Check() error {
	o = o.withDefaults()
	switch {
	case o.Connections < 1 || o.Connections > maxConnections:
		return fmt.Errorf("connections must be 1 to %d", maxConnections)
	case o.InFlight < 1 || o.InFlight > maxInFlight:
		return fmt.Errorf("requests in flight must be 1 to %d", maxInFlight)
	case o.Batch < 1 || o.Batch > maxMembers:
		return fmt.Errorf("a batch has 1 to %d messages", maxMembers)
	case o.Size < MinSize || o.Size > maxFrame:
		return fmt.Errorf("a body has %d to %d bytes: it carries a checksum and numbers by which losses are found", MinSize, maxFrame)
	case o.Batch*o.Size > maxFrame:
		return fmt.Errorf("%d messages of %d bytes do not fit a frame of %d bytes", o.Batch, o.Size, maxFrame)
	case o.Rate < 0 || o.Count < 0 || o.Duration < 0 || o.WarmUp < 0:
		return errors.New("rate, count, duration and warm-up must not be negative")
	case o.Delay < 0 || o.Delay%time.Millisecond != 0:
		return errors.New("a delay is a whole number of milliseconds")
	case o.Together && o.Delay == 0:
		return errors.New("messages that are to come together need a delay")
	case o.Transaction && (o.Rate > 0 || o.Batch > 1):
		return errors.New("transactions go with a closed loop (no rate), and without batches")
	}
	return nil
}

// ProduceResult is the result of [Produce]. Counters of errors and anomalies are omitted from JSON when they are zero.
type ProduceResult struct {
	Run         uint32  `json:"run"`
	Topic       string  `json:"topic"`
	Queues      int     `json:"queues"`
	Connections int     `json:"connections"`
	InFlight    int     `json:"in_flight"`
	Batch       int     `json:"batch"`
	Size        int     `json:"size"`
	Protocol    string  `json:"protocol"`
	Header      string  `json:"header"`
	RateWanted  float64 `json:"rate_wanted,omitempty"`
	DelayMS     int64   `json:"delay_ms,omitempty"`
	Transaction bool    `json:"transaction,omitempty"`

	Seconds float64 `json:"seconds"`        // of the measured window
	Acked   int64   `json:"acked"`          // messages acknowledged in it
	Rate    float64 `json:"rate"`           // of them, a second
	MB      float64 `json:"mb_per_second"`  // of their bodies, 10^6 bytes
	Total   int64   `json:"acked_in_total"` // with warm-up and drain

	Latency  *Latency `json:"latency,omitempty"`  // of an answer: from the send, or from when it was due
	Lateness *Latency `json:"lateness,omitempty"` // with a rate: from when it was due to the send

	Errors     map[string]int64 `json:"errors,omitempty"` // messages, by the name of the answer's code
	Remark     string           `json:"remark,omitempty"` // of the first error
	Unanswered int64            `json:"unanswered,omitempty"`
	Unsent     int64            `json:"unsent,omitempty"`    // due, but the server had not answered enough of those before
	Unmatched  int64            `json:"unmatched,omitempty"` // answers that nobody waits for
	BadAcks    int64            `json:"bad_acks,omitempty"`  // successes without a fitting queue and offset; a sample is looked at
	Broken     int              `json:"broken,omitempty"`    // connections that ended early
}

// Failed reports whether the run had errors or anomalies.
func (r *ProduceResult) Failed() bool {
	return len(r.Errors) > 0 || r.Unanswered > 0 || r.Unsent > 0 || r.Unmatched > 0 || r.BadAcks > 0 || r.Broken > 0
}

// Produce sends messages until it reaches a limit of the options or ctx ends. An error means that there is no result; failures during the
// run are counted in the result.
func Produce(ctx context.Context, o ProduceOptions) (*ProduceResult, error) {
	o = o.withDefaults()
	if err := o.Check(); err != nil {
		return nil, err
	}
	if err := o.Target.check(); err != nil {
		return nil, err
	}
	producers, err := newProducers(ctx, o)
	if err != nil {
		return nil, err
	}
	defer func() {
		for _, p := range producers {
			p.close()
		}
	}()
	c := newCourse(len(producers), o.WarmUp, o.Duration)
	for i, p := range producers {
		p.join(c, i)
	}
	errs := c.drive(ctx, len(producers), func(i int) error { return producers[i].run() }, func(i int) { producers[i].interrupt() }, o.Progress)
	return produced(o, c, producers, errs)
}

func newProducers(ctx context.Context, o ProduceOptions) (producers []sender, err error) {
	defer func() {
		if err != nil {
			for _, p := range producers {
				p.close()
			}
		}
	}()
	perConnection := int64(noEnd)
	if o.Count > 0 {
		perConnection = (o.Count + int64(o.Connections) - 1) / int64(o.Connections)
	}
	for i := range o.Connections {
		p, err := connectProducer(ctx, o, i)
		if err != nil {
			return producers, err
		}
		p.counts().left = (perConnection + int64(o.Batch) - 1) / int64(o.Batch)
		producers = append(producers, p)
	}
	return producers, nil
}

func connectProducer(ctx context.Context, o ProduceOptions, number int) (sender, error) {
	if o.Target.usesGRPC() {
		return newGRPCProducer(ctx, o, number)
	}
	b := o.Target.Brokers[number%len(o.Target.Brokers)]
	p, err := newProducer(o, b, number)
	if err == nil {
		p.link, err = newLink(ctx, o.dial, b.Addr, o.Target.TLS)
	}
	return p, err
}

// produced combines the counts of the connections into one result.
func produced(o ProduceOptions, c *course, producers []sender, errs []error) (*ProduceResult, error) {
	r := &ProduceResult{
		Run: o.Run, Topic: o.Target.Topic, Connections: o.Connections, InFlight: o.InFlight, Batch: o.Batch, Size: o.Size,
		Queues: o.Target.queues(), RateWanted: o.Rate, DelayMS: o.Delay.Milliseconds(), Transaction: o.Transaction, Errors: map[string]int64{},
	}
	r.Protocol, r.Header = o.Target.describe(o.Encoding)
	latency, lateness := newLatencies(), newLatencies()
	begin, end := c.begin, c.begin
	for i, s := range producers {
		p := s.counts()
		r.Acked += p.acked
		r.Total += p.total
		r.Unmatched += p.unmatched
		r.BadAcks += p.badAcks
		r.Unanswered += int64(s.inFlight() * o.Batch)
		r.Unsent += p.unsent()
		for code, n := range p.failed {
			r.Errors[code] += n
		}
		r.Remark = cmp.Or(r.Remark, p.remark)
		latency.merge(&p.latency)
		lateness.merge(&p.lateness)
		end = max(end, p.lastAck)
		if errs[i] != nil {
			r.Broken++
			r.Remark = cmp.Or(r.Remark, errs[i].Error())
		}
	}
	if r.Broken == len(producers) && r.Total == 0 {
		return nil, errors.Join(errs...)
	}
	if o.Duration > 0 && !c.stopped.Load() && o.Count == 0 {
		end = c.end
	}
	if r.Seconds = float64(end-begin) / 1e9; r.Seconds > 0 {
		r.Rate = float64(r.Acked) / r.Seconds
		r.MB = r.Rate * float64(o.Size) / 1e6
	}
	r.Latency, r.Lateness = latency.summary(), lateness.summary()
	return r, nil
}
