package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"github.com/metaqio/metaq/client/admin"
)

// A generator drives a server with `metaq bench`, which sends a request for each message as RocketMQ's clients do.
type generator struct {
	protocol string
	window   int  // if it is not that of the flag
	anyTopic bool // the server has every topic
}

// benchResult has the fields of the commands produce and consume; e2e nests both.
type benchResult struct {
	Rate     float64 `json:"rate"`
	Seconds  float64 `json:"seconds"`
	Acked    int64   `json:"acked_in_total"`
	Received int64   `json:"received_in_total"`
	Latency  struct {
		P50  float64 `json:"p50_us"`
		P99  float64 `json:"p99_us"`
		P999 float64 `json:"p999_us"`
	} `json:"latency"`
	Consume *benchResult `json:"consume"`
}

func (g generator) drive(ctx context.Context, j job) (measurement, error) {
	if !g.anyTopic {
		if err := createTopic(ctx, j); err != nil {
			return measurement{}, err
		}
	}
	inFlight := 1
	if j.load.batch == 0 {
		inFlight = j.window
	}
	if g.window > 0 {
		inFlight = min(inFlight, g.window)
	}
	sends := []string{
		"--connections", strconv.Itoa(j.load.producers), "--in-flight", strconv.Itoa(inFlight), "--batch", strconv.Itoa(max(j.load.batch, 1)),
		"--size", strconv.Itoa(j.size), "--warm-up", strconv.FormatInt(j.warmUp().Milliseconds(), 10) + "ms",
		"--duration", strconv.FormatInt(j.duration.Milliseconds(), 10) + "ms",
	}
	if j.load.consume == meanwhile {
		return g.bench(ctx, j, append(sends, "--rate", "0"), "e2e")
	}
	m, err := g.bench(ctx, j, sends, "produce")
	if err != nil || j.load.consume == never {
		return m, err
	}
	if err := awaitIndexed(ctx, j, m.Messages); err != nil {
		return m, err
	}
	return g.bench(ctx, j, []string{"--to-end"}, "consume")
}

// awaitIndexed returns when the queues show so many messages. Apache RocketMQ indexes them after it has acknowledged them.
func awaitIndexed(ctx context.Context, j job, messages int64) error {
	return j.server.await(ctx, func(ctx context.Context) error {
		c, err := admin.Connect(ctx, strings.Join(j.server.addrs, ";"), admin.Options{})
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // it has no error to give
		all, err := c.TopicStats(ctx, j.topic)
		var indexed int64
		for _, q := range all {
			indexed += q.Max
		}
		if err == nil && indexed < messages {
			err = fmt.Errorf("the queues have %d of %d acknowledged messages", indexed, messages)
		}
		return err
	})
}

// bench runs one command. Processor time and messages include its warm-up, as does the rate of a load with a consumer.
func (g generator) bench(ctx context.Context, j job, flags []string, command string) (measurement, error) {
	servers := strings.Join(j.server.addrs, ";")
	args := []string{"bench", command, "--server", servers, "--topic", j.topic, "--protocol", g.protocol, "--timeout", "30s", "--output", "json"}
	cmd := exec.CommandContext(ctx, j.metaq, append(args, flags...)...)
	cmd.Env = append(cleanEnvironment(), "NAMESRV_ADDR="+servers)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stop := startMeter(j.server, 0)
	out, err := output(cmd)
	if err != nil {
		return measurement{}, err
	}
	var r benchResult
	if err := json.Unmarshal(out, &r); err != nil {
		return measurement{}, err
	}
	if r.Consume != nil {
		// The consumer's own rate would count what it has left unread during the warm-up, but not the time in which that was sent.
		r = *r.Consume
		r.Rate = float64(r.Received) / (j.warmUp().Seconds() + r.Seconds)
	}
	m := stop(r.Acked+r.Received, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	m.Rate = r.Rate
	if j.load.batch > 0 || j.load.consume == meanwhile { // with a consumer, the latency is its lag
		m.P50, m.P99, m.P999 = r.Latency.P50, r.Latency.P99, r.Latency.P999
	}
	return m, nil
}
