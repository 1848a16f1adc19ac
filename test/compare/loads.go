package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	defaultQueues = 16 // the bare wire always has so many
	batchSize     = 32
	group         = "compare"
)

// A load is what the clients do. Each producer has a client of its own.
type load struct {
	name, title string
	producers   int
	batch       int // messages in a call that waits for its acknowledgement; 0 for asynchronous sends
	consume     consuming
	keyed       bool // each message has a key, which chooses its queue
}

type consuming int

const (
	never consuming = iota
	meanwhile
	afterwards
)

func (l load) String() string { return l.name }

var loads = []load{
	{"together", "Four asynchronous producers and a consumer", 4, 0, meanwhile, false},
	{"ordered", "Four asynchronous producers with keys, and a consumer", 4, 0, meanwhile, true},
	{"pipelined", "Four asynchronous producers", 4, 0, never, false},
	{"single", "One connection, one message at a time", 1, 1, never, false},
	{"connections", "64 connections, one message at a time on each", 64, 1, never, false},
	{"batches", "Four connections, one batch of 32 at a time on each", 4, batchSize, never, false},
	{"backlog", "One consumer reads a backlog", 4, 0, afterwards, false},
}

// keys returns the keys that a producer uses in turn; one empty key if the load has none.
func (l load) keys() []string {
	if !l.keyed {
		return []string{""}
	}
	keys := make([]string, 1000)
	for i := range keys {
		keys[i] = strconv.Itoa(10_000 + i)
	}
	return keys
}

// A topic is a new, empty topic, reached through its system's Go client.
type topic interface {
	// producer connects. It calls done once for each sendAsync.
	producer(ctx context.Context, j job, done func(error)) (producer, error)
	// consume reads from the first message until ctx ends, and reports how many bodies arrive.
	consume(ctx context.Context, arrived func(n int)) error
	close(ctx context.Context) error
}

type producer interface {
	// send waits until all bodies are acknowledged.
	send(ctx context.Context, bodies [][]byte) error
	sendAsync(ctx context.Context, body []byte)
	close()
}

// library drives a system through its Go client, in this process.
func library(open func(context.Context, job) (topic, error)) driver {
	return func(ctx context.Context, j job) (m measurement, err error) {
		t, err := open(ctx, j)
		if err != nil {
			return m, err
		}
		defer func() { err = errors.Join(err, t.close(ctx)) }()
		return measure(ctx, j, t)
	}
}

func measure(ctx context.Context, j job, t topic) (measurement, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var all senders
	for range j.load.producers {
		s := &sender{job: j, window: make(chan struct{}, j.window), fail: fail, bodies: randomBodies(j.size)}
		var err error
		if s.producer, err = t.producer(ctx, j, s.done); err != nil {
			return measurement{}, err
		}
		defer s.producer.close()
		all = append(all, s)
	}
	r := &reader{fail: fail, moved: make(chan struct{}, 1)}
	if j.load.consume == meanwhile {
		defer r.start(ctx, t)()
	}
	before := all.sendFor(ctx, j.duration/3)
	r.await(ctx, before)
	stop := startMeter(j.server)
	sent := all.sendFor(ctx, j.duration)
	if j.load.consume == afterwards {
		before, sent, stop = 0, before+sent, startMeter(j.server)
		defer r.start(ctx, t)()
	}
	r.await(ctx, before+sent)
	m := stop(sent, 0)
	var times []time.Duration
	for _, s := range all {
		times = append(times, s.times...)
	}
	if slices.Sort(times); len(times) > 0 {
		at := func(q float64) float64 { return micros(times[int(q*float64(len(times)))]) }
		m.P50, m.P99, m.P999 = at(0.5), at(0.99), at(0.999)
	}
	return m, context.Cause(ctx)
}

// randomBodies cannot be compressed, so that no system gains by it.
func randomBodies(size int) [][]byte {
	source := rand.NewChaCha8([32]byte{})
	bodies := make([][]byte, batchSize)
	for i := range bodies {
		bodies[i] = make([]byte, size)
		_, _ = source.Read(bodies[i]) // cannot fail
	}
	return bodies
}

// A sender keeps one producer busy. The window is here, so that it costs all clients the same.
type sender struct {
	job      job
	producer producer
	bodies   [][]byte
	window   chan struct{}
	fail     context.CancelCauseFunc
	times    []time.Duration
}

type senders []*sender

// sendFor returns how many messages were acknowledged. The first error ends ctx.
func (all senders) sendFor(ctx context.Context, d time.Duration) int64 {
	var sent atomic.Int64
	var wg sync.WaitGroup
	end := time.Now().Add(d)
	for _, s := range all {
		wg.Go(func() {
			if s.job.load.batch == 0 {
				sent.Add(s.pipeline(ctx, end))
			} else {
				sent.Add(s.oneAtATime(ctx, end))
			}
		})
	}
	wg.Wait()
	return sent.Load()
}

func (s *sender) oneAtATime(ctx context.Context, end time.Time) int64 {
	s.times = s.times[:0]
	for began := time.Now(); began.Before(end) && ctx.Err() == nil; {
		if err := s.producer.send(ctx, s.bodies[:s.job.load.batch]); err != nil {
			s.fail(err)
		}
		now := time.Now()
		s.times, began = append(s.times, now.Sub(began)), now
	}
	return int64(len(s.times) * s.job.load.batch)
}

func (s *sender) pipeline(ctx context.Context, end time.Time) (sent int64) {
	for time.Now().Before(end) && ctx.Err() == nil {
		for _, body := range s.bodies {
			if !s.reserve(ctx) {
				return sent
			}
			s.producer.sendAsync(ctx, body)
			sent++
		}
	}
	// All are acknowledged when the whole window is free.
	for range cap(s.window) {
		if !s.reserve(ctx) {
			return sent
		}
	}
	for range cap(s.window) {
		<-s.window
	}
	return sent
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

// A reader counts what one consumer receives.
type reader struct {
	fail    context.CancelCauseFunc
	started bool
	count   atomic.Int64
	moved   chan struct{}
}

func (r *reader) start(ctx context.Context, t topic) (stop func()) {
	r.started = true
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := t.consume(ctx, r.arrived); ctx.Err() == nil {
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
