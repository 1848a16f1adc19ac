package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func startNATS(nodes int) func(context.Context, *server) error {
	return func(_ context.Context, s *server) error {
		var routes []string
		for range nodes {
			s.addrs, routes = append(s.addrs, loopback(freePort())), append(routes, loopback(freePort()))
		}
		for i, addr := range s.addrs {
			settings := fmt.Appendf(nil, "server_name: n%d\nlisten: %q\njetstream { store_dir: \"%s/%[1]d\" }\n", i, addr, s.dir)
			if nodes > 1 {
				settings = fmt.Appendf(settings, "cluster { name: compare, listen: %q, routes: [nats://%s] }\n", routes[i], strings.Join(routes, ", nats://"))
			}
			file := fmt.Sprintf("%s/%d.conf", s.dir, i)
			if err := os.WriteFile(file, settings, 0o644); err != nil {
				return err
			}
			if err := s.launch(s.program, "-c", file); err != nil {
				return err
			}
		}
		return nil
	}
}

// A natsTopic is a stream with one subject of the same name.
type natsTopic struct{ name, servers string }

func openNATS(ctx context.Context, j job) (topic, error) {
	t := &natsTopic{j.topic, strings.Join(j.server.addrs, ",")}
	js, err := t.connect()
	if err != nil {
		return nil, err
	}
	defer js.Conn().Close()
	return t, j.server.await(ctx, func(ctx context.Context) error {
		stream, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: t.name, Storage: jetstream.FileStorage, Replicas: len(j.server.addrs)})
		if err == nil && j.load.consume != never {
			// One acknowledgement covers all before it, as an offset does.
			_, err = stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: group, AckPolicy: jetstream.AckAllPolicy, MaxAckPending: 20000})
		}
		return err
	})
}

func (t *natsTopic) connect(options ...jetstream.JetStreamOpt) (jetstream.JetStream, error) {
	conn, err := nats.Connect(t.servers)
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn, options...)
}

func (t *natsTopic) close(context.Context) error { return nil }

func (t *natsTopic) consume(ctx context.Context, r *reader) error {
	js, err := t.connect()
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	consumer, err := js.Consumer(ctx, t.name, group)
	if err != nil {
		return err
	}
	messages, err := consumer.Messages(jetstream.PullMaxMessages(4096))
	if err != nil {
		return err
	}
	defer messages.Stop()
	defer context.AfterFunc(ctx, messages.Stop)()
	for n := 1; ; n++ {
		m, err := messages.Next()
		if err == nil && n%1024 == 0 {
			err = m.Ack()
		}
		if err != nil {
			return err
		}
		r.arrived(1)
	}
}

type natsProducer struct {
	js      jetstream.JetStream
	subject string
	futures chan jetstream.PubAckFuture
	done    func(error)
	waiter  sync.WaitGroup
}

func (t *natsTopic) producer(ctx context.Context, j job, done func(error)) (producer, error) {
	js, err := t.connect(jetstream.WithPublishAsyncMaxPending(j.window + batchSize))
	if err != nil {
		return nil, err
	}
	p := &natsProducer{js: js, subject: t.name, futures: make(chan jetstream.PubAckFuture, j.window), done: done}
	p.waiter.Go(func() {
		for f := range p.futures {
			done(acknowledged(ctx, f))
		}
	})
	return p, nil
}

func acknowledged(ctx context.Context, f jetstream.PubAckFuture) error {
	select {
	case <-f.Ok():
		return nil
	case err := <-f.Err():
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *natsProducer) send(ctx context.Context, bodies [][]byte) (err error) {
	if len(bodies) == 1 {
		_, err = p.js.Publish(ctx, p.subject, bodies[0])
		return err
	}
	futures := make([]jetstream.PubAckFuture, len(bodies))
	for i, body := range bodies {
		if futures[i], err = p.js.PublishAsync(p.subject, body); err != nil {
			return err
		}
	}
	for _, f := range futures {
		if err := acknowledged(ctx, f); err != nil {
			return err
		}
	}
	return nil
}

func (p *natsProducer) sendAsync(_ context.Context, body []byte) {
	f, err := p.js.PublishAsync(p.subject, body)
	if err != nil {
		p.done(err)
		return
	}
	p.futures <- f
}

func (p *natsProducer) close() {
	close(p.futures)
	p.waiter.Wait()
	p.js.Conn().Close()
}
