package main

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// measure runs a load in a topic, and in others if the load has them. The first error of a client ends the run.
func measure(ctx context.Context, j job, t topic, others []topic) (measurement, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	r := newReader(j, fail)
	all, beside := &senders{job: j, reader: r}, &senders{job: j, reader: r}
	defer all.close()
	defer beside.close()
	if err := errors.Join(all.connect(ctx, []topic{t}, fail), beside.connect(ctx, others, fail)); err != nil {
		return measurement{}, err
	}
	if j.load.consume == afterwards {
		var filling sync.WaitGroup
		filling.Go(func() { beside.sendFor(ctx, j.warmUp()+j.duration) })
		all.sendFor(ctx, j.warmUp()+j.duration)
		filling.Wait()
		if j.load.cold {
			if err := dropFromPageCache(j.server.dir); err != nil {
				return measurement{}, err
			}
		}
		defer beside.sendInBackground(ctx)()
		return readBacklog(ctx, j, t, all.sent.Load(), fail), context.Cause(ctx)
	}
	if j.load.consume == meanwhile {
		defer r.start(ctx, t)()
	}
	all.sendFor(ctx, j.warmUp())
	before := all.sent.Load()
	r.await(ctx, before)
	r.takeTimes()
	stop := startMeter(j.server, ownProcess)
	all.sendFor(ctx, j.duration)
	r.await(ctx, all.sent.Load())
	m, times := stop(all.sent.Load()-before, 0), r.takeTimes()
	for _, s := range all.each {
		times = append(times, s.times...)
	}
	slices.Sort(times)
	if len(times) > 0 {
		at := func(q float64) float64 { return micros(times[int(q*float64(len(times)))]) }
		m.P50, m.P99, m.P999 = at(0.5), at(0.99), at(0.999)
	}
	return m, context.Cause(ctx)
}

// readBacklog has a consumer read all messages. In a headline load that is not cold, new consumers repeat that for the
// duration of the run.
func readBacklog(ctx context.Context, j job, t topic, backlog int64, fail context.CancelCauseFunc) measurement {
	stop, end, read := startMeter(j.server, ownProcess), time.Now().Add(j.duration), int64(0)
	for {
		r := newReader(j, fail)
		leave := r.start(ctx, t)
		r.await(ctx, backlog)
		read += backlog
		if !j.load.headline() || j.load.cold || time.Now().After(end) || ctx.Err() != nil {
			defer leave()
			return stop(read, 0)
		}
		leave()
	}
}

// senders are the producers of a run.
type senders struct {
	job    job
	reader *reader
	each   []*sender
	sent   atomic.Int64
}

// A sender keeps one producer busy. The window is here, so that it costs all clients the same.
type sender struct {
	*senders
	producer producer
	bodies   [][]byte
	next     int // of the bodies
	window   chan struct{}
	fail     context.CancelCauseFunc
	times    []time.Duration
}

// connect makes the load's producers for each topic.
func (all *senders) connect(ctx context.Context, topics []topic, fail context.CancelCauseFunc) (err error) {
	j := all.job
	for _, t := range topics {
		for i := range j.load.producers {
			s := &sender{senders: all, window: make(chan struct{}, j.window), fail: fail, bodies: j.bodies(i)}
			if s.producer, err = t.producer(ctx, j, s.done); err != nil {
				return err
			}
			all.each = append(all.each, s)
		}
	}
	return nil
}

func (all *senders) close() {
	for _, s := range all.each {
		s.producer.close()
	}
}

// sendInBackground has the producers send backgroundRate messages a second together, until stop is called.
func (all *senders) sendInBackground(ctx context.Context) (stop func()) {
	const backgroundRate, step = 5000, 100 * time.Millisecond
	var wg sync.WaitGroup
	var stopped atomic.Bool
	for _, s := range all.each {
		wg.Go(func() {
			for !stopped.Load() && ctx.Err() == nil {
				s.pace(ctx, time.Now().Add(step), time.Second*time.Duration(len(all.each))/backgroundRate)
			}
			s.drain(ctx)
		})
	}
	return func() {
		stopped.Store(true)
		wg.Wait()
	}
}

// sendFor returns when all that it has sent is acknowledged.
func (all *senders) sendFor(ctx context.Context, d time.Duration) {
	var wg sync.WaitGroup
	end := time.Now().Add(d)
	for _, s := range all.each {
		wg.Go(func() {
			switch l := all.job.load; {
			case l.batch > 0:
				s.oneAtATime(ctx, end)
			case l.rate > 0:
				s.pace(ctx, end, time.Second*time.Duration(l.producers)/time.Duration(l.rate))
			default:
				s.pipeline(ctx, end)
			}
			s.drain(ctx)
		})
	}
	wg.Wait()
}

func (s *sender) oneAtATime(ctx context.Context, end time.Time) {
	s.times = s.times[:0]
	for began := time.Now(); began.Before(end) && ctx.Err() == nil; {
		if err := s.producer.send(ctx, s.bodies[:s.job.load.batch]); err != nil {
			s.fail(err)
		}
		now := time.Now()
		s.times, began = append(s.times, now.Sub(began)), now
	}
	s.sent.Add(int64(len(s.times) * s.job.load.batch))
}

func (s *sender) pipeline(ctx context.Context, end time.Time) {
	most := s.job.maxUnread()
	if l := s.job.load; l.others > 0 { // all topics share the limit
		most = most / int64(1+l.others) * int64(len(s.each)/l.producers)
	}
	for time.Now().Before(end) && ctx.Err() == nil {
		for range batchSize {
			if !s.reserve(ctx) {
				return
			}
			s.producer.sendAsync(ctx, s.nextBody())
		}
		sent := s.sent.Add(batchSize)
		if s.job.load.consume == afterwards && sent > most {
			return
		}
		s.reader.await(ctx, sent-most)
	}
}

// pace writes into each body when it is due, so that the latency includes the wait of a producer that is held up.
func (s *sender) pace(ctx context.Context, end time.Time, interval time.Duration) {
	for due := time.Now(); due.Before(end) && s.reserve(ctx); due = due.Add(interval) {
		time.Sleep(time.Until(due))
		body := s.nextBody()
		binary.BigEndian.PutUint64(body, uint64(due.Sub(epoch)))
		s.producer.sendAsync(ctx, body)
		s.sent.Add(1)
	}
}

// epoch is the zero of the times in bodies.
var epoch = time.Now()

func (s *sender) nextBody() []byte {
	if s.next++; s.next == len(s.bodies) {
		s.next = 0
	}
	return s.bodies[s.next]
}

// drain waits until the whole window is free.
func (s *sender) drain(ctx context.Context) {
	for range cap(s.window) {
		if !s.reserve(ctx) {
			return
		}
	}
	for range cap(s.window) {
		<-s.window
	}
}

func (s *sender) reserve(ctx context.Context) bool {
	select {
	case s.window <- struct{}{}: // cheaper than the select below
		return true
	default:
	}
	select {
	case s.window <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *sender) done(err error) {
	if err != nil {
		s.fail(err)
	}
	<-s.window
}

// maxUnread is that limit in messages.
func (j job) maxUnread() int64 {
	if !j.load.headline() {
		return math.MaxInt64
	}
	return maxUnread / int64(j.size+recordOverhead)
}

// A reader counts what one consumer receives.
type reader struct {
	fail    context.CancelCauseFunc
	timed   bool // the consumer has to call note for each body, before it calls arrived
	started bool
	count   atomic.Int64
	moved   chan struct{}

	mu    sync.Mutex
	times []time.Duration
}

func newReader(j job, fail context.CancelCauseFunc) *reader {
	return &reader{fail: fail, timed: j.load.rate > 0, moved: make(chan struct{}, j.load.producers)}
}

func (r *reader) note(body []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.times = append(r.times, time.Since(epoch)-time.Duration(binary.BigEndian.Uint64(body)))
}

func (r *reader) takeTimes() (times []time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	times, r.times = r.times, nil
	return times
}

func (r *reader) start(ctx context.Context, t topic) (stop func()) {
	r.started = true
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err := t.consume(ctx, r)
		if ctx.Err() == nil {
			r.fail(err)
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

func (r *reader) arrived(n int) {
	r.count.Add(int64(n))
	select {
	case r.moved <- struct{}{}:
	default:
	}
}

// await returns when the consumer, if there is one, has so many messages.
func (r *reader) await(ctx context.Context, messages int64) {
	for r.started && r.count.Load() < messages && ctx.Err() == nil {
		select {
		case <-r.moved:
		case <-ctx.Done():
		}
	}
}
