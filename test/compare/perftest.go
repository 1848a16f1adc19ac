package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"time"
)

// driveAMQP connects all clients to the first node.
func driveAMQP(ctx context.Context, j job) (measurement, error) {
	if j.system != rabbitMQ && j.server.brokers > 1 {
		settled, names := j, *j.server
		names.addrs = []string{names.httpAddr} // the broker's port also serves routes
		settled.server, settled.topic = &names, "settled"
		if err := createTopic(ctx, settled); err != nil { // for its wait until the leaders have spread
			return measurement{}, err
		}
	}
	uri := "amqp://" + j.server.addrs[0]
	switch j.load.queues {
	case manyQueues:
		return runJava(ctx, j, "QueueLoad", uri)
	case temporaryQueues:
		return runJava(ctx, j, "QueueLoad$Temporary", uri)
	}
	return runPerfTest(ctx, j, uri)
}

// runPerfTest measures from the first report after the warm-up, and ends PerfTest when it has enough.
func runPerfTest(ctx context.Context, j job, uri string) (m measurement, err error) {
	window := strconv.Itoa(j.window)
	cmd := javaCommand(ctx, j, "com.rabbitmq.perf.PerfTest", "--uri", uri, "--queue", j.topic, "--auto-delete", "false", "--flag", "persistent",
		"--size", strconv.Itoa(j.size), "--producers", strconv.Itoa(j.load.producers), "--consumers", "1", "--confirm", window, "--qos", window,
		"--disable-connection-recovery")
	if j.server.brokers > 1 {
		cmd.Args = append(cmd.Args, "--quorum-queue")
	}
	if j.load.rate > 0 {
		cmd.Args = append(cmd.Args, "--rate", strconv.Itoa(j.load.rate/j.load.producers))
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return m, err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return m, err
	}
	defer func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()         // it has been killed, or its output has said why it ended
	}()
	reports := perfTestReports{lines: bufio.NewScanner(out)}
	if _, err := reports.sum(j.warm); err != nil {
		return m, err
	}
	before, stop := processCPU(cmd.Process.Pid), startMeter(j.server, cmd.Process.Pid)
	sum, err := reports.sum(j.duration)
	m = stop(sum.Messages, processCPU(cmd.Process.Pid)-before)
	m.Rate, m.P50, m.P99 = sum.Rate, sum.P50, sum.P99
	return m, err
}

// perfTestReports reads what PerfTest prints each second. It leaves out a second in which nothing moves.
type perfTestReports struct {
	lines *bufio.Scanner
	at    float64 // seconds, of the latest report
	other bytes.Buffer
}

var perfTestReport = regexp.MustCompile(
	`time ([\d.]+) s, .*confirmed: ([\d.]+) msg/s, nacked: ([\d.]+) msg/s, received: ([\d.]+) msg/s, .*consumer latency: \d+/(\d+)/\d+/\d+/(\d+) `)

// sum adds the reports of about so long, and at least one. A message counts when it is confirmed and received. The percentiles are means of those
// of the reports, weighted by their messages.
func (r *perfTestReports) sum(d time.Duration) (m measurement, err error) {
	var confirmed, received float64
	for began := r.at; r.lines.Scan(); {
		match := perfTestReport.FindStringSubmatch(r.lines.Text())
		if match == nil {
			fmt.Fprintln(&r.other, r.lines.Text())
			continue
		}
		field := func(i int) float64 {
			number, _ := strconv.ParseFloat(match[i], 64) // the pattern has checked it
			return number
		}
		if field(3) > 0 {
			return m, errors.New("the server has refused messages")
		}
		seconds := field(1) - r.at
		arrived := field(4) * seconds
		r.at, confirmed, received = field(1), confirmed+field(2)*seconds, received+arrived
		m.P50, m.P99 = m.P50+field(5)*arrived, m.P99+field(6)*arrived
		if took := r.at - began; math.Round(took) >= d.Seconds() && received > 0 {
			done := min(confirmed, received)
			return measurement{Messages: int64(done), Rate: done / took, P50: m.P50 / received, P99: m.P99 / received}, nil
		}
	}
	return m, fmt.Errorf("PerfTest has ended: %.600s", &r.other)
}
