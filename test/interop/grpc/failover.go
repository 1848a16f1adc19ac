package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	killInterval = 10 * time.Second
	downtime     = 4 * time.Second
)

// runFailover kills leaders of three nodes with three shards, while all languages send and receive.
// The long form leaves the clients their default timeouts, since it measures.
func runFailover(ctx context.Context) {
	kills, sendInterval := 3, 500*time.Millisecond
	if *long {
		kills, sendInterval = 12, 100*time.Millisecond
	}
	timeout := time.Duration(kills)*killInterval + 2*limit
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	withCluster(ctx, 3, nil, func(c cluster) {
		ready, killed := make(chan struct{}, len(languages)), make(chan struct{})
		go func() {
			defer close(killed)
			if err := killLeaders(ctx, c, kills, ready); err != nil {
				fail("failover", err)
			}
		}()
		withDrivers(ctx, func(d *driver) {
			started := sync.OnceFunc(func() { ready <- struct{}{} })
			defer started()
			s := &scenario{name: d.name + "-failover", driver: d, server: c[0], defaultTimeouts: *long}
			s.run(ctx, timeout, func(s *scenario) { failover(s, c, sendInterval, started, killed) })
		})
		<-killed
	})
}

// killLeaders begins when all languages are ready. It prefers the leader that has run longest, so that each client loses its own node too.
func killLeaders(ctx context.Context, c cluster, kills int, ready <-chan struct{}) error {
	for range languages {
		select {
		case <-ready:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	begun, byAge := time.Now(), slices.Clone(c)
	for range kills {
		leaders, err := c.awaitLeaders(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(byAge, func(s *server) bool { return slices.Contains(leaders, s) })
		victim := byAge[i]
		byAge = append(slices.Delete(byAge, i, i+1), victim)
		victim.Kill()
		pause(ctx, downtime)
		if err := victim.Start(); err != nil {
			return err
		}
		pause(ctx, killInterval-downtime)
	}
	fmt.Fprintf(os.Stdout, "-- grpc: %d leaders killed in %.0f s\n", kills, time.Since(begun).Seconds())
	return nil
}

// failover checks that a simple and a push consumer get every acknowledged message, including some sent after the last kill.
func failover(s *scenario, c cluster, sendInterval time.Duration, started func(), killed <-chan struct{}) {
	s.createTopic()
	endpoints := strings.Join(c.endpoints(), ";")
	if s.driver.balanced {
		endpoints = s.startBalancer(c.endpoints()...).address()
	}
	var sent inbox
	producer, simple := s.start("producer", command{Endpoints: endpoints}), s.start("simple", command{Endpoints: endpoints})
	s.background.Go(simple.receiveThroughErrors)
	kinds, consumers := []string{"simple consumer"}, []*remote{simple}
	if !slices.Contains(s.driver.lacks, pushConsumer) {
		kinds, consumers = append(kinds, "push consumer"), append(consumers, s.start("push", command{Endpoints: endpoints, Group: s.name + "-push"}))
	}
	refused := 0
	for i, afterKills := 0, 0; afterKills < 6; i++ {
		m := message{Body: fmt.Append(nil, i)}
		if _, err := producer.try(command{Op: "send", Message: &m}); err != nil {
			refused++
			if s.ctx.Err() != nil {
				s.must(err)
			}
		} else {
			sent.add(m)
			select {
			case <-killed:
				afterKills++
			default:
			}
		}
		if !slices.ContainsFunc(consumers, func(r *remote) bool { return len(r.called.all()) == 0 }) {
			started()
		}
		pause(s.ctx, sendInterval)
	}
	s.note = fmt.Sprintf(": %d sends, %d failed, longest pause %.1f s", len(sent.times), refused, longestPause(sent.times).Seconds())
	for i, consumer := range consumers {
		s.note += "; " + kinds[i] + ": " + s.awaitDelivery(&sent, &consumer.called)
	}
}

// receiveThroughErrors is the loop of an application with a simple consumer.
func (r *remote) receiveThroughErrors() {
	for r.s.ctx.Err() == nil {
		a, err := r.try(command{Op: "receive", Invisible: 10_000})
		if err != nil {
			pause(r.s.ctx, 200*time.Millisecond)
		}
		for _, m := range a.Messages {
			r.called.add(m)
			_, _ = r.try(command{Op: "ack", ID: m.ID}) // after an error the message comes again
		}
	}
}

// awaitDelivery waits until each sent message has been received, and describes the delays.
func (s *scenario) awaitDelivery(sent, received *inbox) (summary string) {
	s.must(poll(s.ctx, func() error {
		received.mu.Lock()
		defer received.mu.Unlock()
		got := bodies(received.messages)
		var slowest time.Duration
		var missing []string
		for i, body := range bodies(sent.messages) {
			if first := slices.Index(got, body); first < 0 {
				missing = append(missing, body)
			} else {
				slowest = max(slowest, received.times[first].Sub(sent.times[i]))
			}
		}
		if len(missing) > 0 {
			return fmt.Errorf("acknowledged, but not received: %v", missing)
		}
		// Deliveries that a killed node had taken come after their invisible time, which may be after the last send.
		end, _ := slices.BinarySearchFunc(received.times, sent.times[len(sent.times)-1], time.Time.Compare)
		summary = fmt.Sprintf("longest pause %.1f s, slowest message %.1f s, %d repeated", longestPause(received.times[:min(end+1, len(got))]).Seconds(),
			slowest.Seconds(), len(got)-len(slices.Compact(slices.Sorted(slices.Values(got)))))
		return nil
	}))
	return summary
}

func longestPause(times []time.Time) (longest time.Duration) {
	for i := 1; i < len(times); i++ {
		longest = max(longest, times[i].Sub(times[i-1]))
	}
	return longest
}
