package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// startMetaQ starts a server or a cluster. Each node has a loopback address of its own, so a route shows which node leads a shard.
func startMetaQ(size int, durability string, flags ...string) func(context.Context, *server) error {
	return startNodes(size, "nameserver", durability, flags)
}

func startForKafka(size int, durability string) func(context.Context, *server) error {
	return startNodes(size, "kafka", durability, []string{"--kafka-port=0"})
}

func startForAMQP(size int, durability string) func(context.Context, *server) error {
	return startNodes(size, "amqp", durability, []string{"--amqp-port=0"})
}

// startNodes gives the clients the addresses of one listener.
func startNodes(size int, listener, durability string, flags []string) func(context.Context, *server) error {
	return func(ctx context.Context, s *server) error {
		args := append([]string{"--durability", durability, "--vip-port=-1"}, flags...)
		if s.retains { // each node has a shard
			args = append(args, "--set", fmt.Sprint("retention-bytes=", retentionBytes/size), "--set", "segment-bytes=256MiB")
		}
		if s.profiled {
			args = append(args, "--set", "profiling=true")
		}
		nodes, err := localcluster.New(size, localcluster.Node{Program: []string{s.program}, Dir: s.dir, Args: args, Prepare: s.prepare})
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, startLimit)
		defer cancel()
		if err := nodes.Start(ctx); err != nil {
			return err
		}
		s.brokers, s.httpAddr = size, nodes[0].Ready.Addresses["broker"] // each port serves HTTP too
		for _, n := range nodes {
			s.processes, s.addrs = append(s.processes, n.Process), append(s.addrs, n.Ready.Addresses[listener])
		}
		return nil
	}
}

// createTopic serves MetaQ and Apache. It waits until each node leads a shard, since leaders that move would disturb the run.
func createTopic(ctx context.Context, j job) error {
	return j.server.await(ctx, func(ctx context.Context) error {
		c, err := admin.Connect(ctx, strings.Join(j.server.addrs, ";"), admin.Options{})
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // it has no error to give
		if err := c.PutTopic(ctx, j.topic, admin.TopicConfig{ReadQueues: int32(j.queues), WriteQueues: int32(j.queues), Perm: admin.PermRead | admin.PermWrite}); err != nil {
			return err
		}
		route, err := c.Route(ctx, j.topic)
		if err != nil {
			return err
		}
		leaders := map[string]bool{}
		for _, b := range route.Brokers {
			host, _, _ := net.SplitHostPort(b.Addr)
			leaders[host] = true
		}
		if len(leaders) < j.server.brokers {
			return fmt.Errorf("%d of %d nodes lead a shard", len(leaders), j.server.brokers)
		}
		return nil
	})
}

type metaqTopic struct {
	name, servers string
	options       []client.Option
	pulling       []client.ConsumerOption
	groups        int
}

func openMetaQ(config *tls.Config, pulling ...client.ConsumerOption) func(context.Context, job) (topic, error) {
	return func(ctx context.Context, j job) (topic, error) {
		t := &metaqTopic{name: j.topic, servers: strings.Join(j.server.addrs, ","), pulling: append(pulling, client.FromFirst())}
		if config != nil {
			t.options = append(t.options, client.WithTLS(config))
		}
		return t, createTopic(ctx, j)
	}
}

func (t *metaqTopic) close(context.Context) error { return nil }

func (t *metaqTopic) consume(ctx context.Context, r *reader) (err error) {
	c, err := client.New(t.servers, t.options...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	t.groups++
	p, err := c.Puller(fmt.Sprint(group, t.groups), t.pulling...)
	if err != nil {
		return err
	}
	all, err := p.Queues(ctx, t.name)
	if err != nil {
		return err
	}
	if err := p.Assign(ctx, all...); err != nil {
		return err
	}
	for {
		got, err := p.Poll(ctx, 1024)
		if err != nil {
			return err
		}
		for i := 0; r.timed && i < len(got); i++ {
			r.note(got[i].Body)
		}
		r.arrived(len(got))
	}
}

type metaqProducer struct {
	client   *client.Client
	producer *client.Producer
	messages []*client.Message // the client lets them be used again
	done     func(client.Sent, error)
	keys     []string
	sent     int
}

func (t *metaqTopic) producer(_ context.Context, j job, done func(error)) (producer, error) {
	c, err := client.New(t.servers, t.options...)
	if err != nil {
		return nil, err
	}
	p := &metaqProducer{client: c, keys: j.load.keys(), done: func(_ client.Sent, err error) { done(err) }}
	for range batchSize {
		p.messages = append(p.messages, &client.Message{Topic: t.name})
	}
	var options []client.ProducerOption
	if j.load.compressed {
		options = append(options, client.Compress(client.LZ4, 0))
	}
	if p.producer, err = c.Producer(options...); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return p, nil
}

func (p *metaqProducer) send(ctx context.Context, bodies [][]byte) (err error) {
	for i, body := range bodies {
		p.messages[i].Body = body
	}
	if len(bodies) == 1 {
		_, err = p.producer.Send(ctx, p.messages[0])
	} else {
		_, err = p.producer.SendBatch(ctx, p.messages[:len(bodies)])
	}
	return err
}

func (p *metaqProducer) sendAsync(ctx context.Context, body []byte) {
	p.sent++
	p.messages[0].Body, p.messages[0].OrderKey = body, p.keys[p.sent%len(p.keys)]
	p.producer.SendAsync(ctx, p.messages[0], p.done)
}

func (p *metaqProducer) close() { _ = p.client.Close() } // every send has had its result
