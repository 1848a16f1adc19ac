package main

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

func startRedis(_ context.Context, s *server) error {
	port := freePort()
	s.addrs = []string{loopback(port)}
	return s.launch(s.program, "--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--dir", s.dir,
		"--appendonly", "yes", "--appendfsync", "everysec", "--save", "", "--auto-aof-rewrite-percentage", "0")
}

// A redisTopic is a stream with one consumer group.
type redisTopic struct {
	name, addr string
	client     *redis.Client
}

func openRedis(ctx context.Context, j job) (topic, error) {
	t := &redisTopic{name: j.topic, addr: j.server.addrs[0]}
	t.client = t.connect()
	if err := t.client.XGroupCreateMkStream(ctx, t.name, group, "0").Err(); err != nil {
		return nil, errors.Join(err, t.client.Close())
	}
	return t, nil
}

func (t *redisTopic) connect() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: t.addr, PoolSize: 1, ReadTimeout: 30 * time.Second})
}

func (t *redisTopic) close(context.Context) error { return t.client.Close() }

func (t *redisTopic) consume(ctx context.Context, r *reader) error {
	// The count lets one consumer keep up with the windows of four producers.
	args := &redis.XReadGroupArgs{Group: group, Consumer: group, Streams: []string{t.name, ">"}, Count: 4096, Block: 100 * time.Millisecond, NoAck: true}
	for {
		streams, err := t.client.XReadGroup(ctx, args).Result()
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
		for _, s := range streams {
			r.arrived(len(s.Messages))
		}
	}
}

type redisProducer struct {
	client *redis.Client
	stream string
	queue  chan []byte
	writer sync.WaitGroup
}

// producer sends all that waits as one pipeline, since the client has no asynchronous call.
func (t *redisTopic) producer(ctx context.Context, j job, done func(error)) (producer, error) {
	p := &redisProducer{client: t.connect(), stream: t.name, queue: make(chan []byte, j.window)}
	p.writer.Go(func() {
		var bodies [][]byte
		for first := range p.queue {
			bodies = append(bodies[:0], first)
			for range len(p.queue) {
				bodies = append(bodies, <-p.queue)
			}
			err := p.send(ctx, bodies)
			for range bodies {
				done(err)
			}
		}
	})
	return p, nil
}

func (p *redisProducer) send(ctx context.Context, bodies [][]byte) error {
	entry := func(body []byte) *redis.XAddArgs { return &redis.XAddArgs{Stream: p.stream, Values: []any{"m", body}} }
	if len(bodies) == 1 {
		return p.client.XAdd(ctx, entry(bodies[0])).Err()
	}
	pipeline := p.client.Pipeline()
	for _, body := range bodies {
		pipeline.XAdd(ctx, entry(body))
	}
	_, err := pipeline.Exec(ctx)
	return err
}

func (p *redisProducer) sendAsync(_ context.Context, body []byte) { p.queue <- body }

func (p *redisProducer) close() {
	close(p.queue)
	p.writer.Wait()
	_ = p.client.Close() // every send has had its result
}
