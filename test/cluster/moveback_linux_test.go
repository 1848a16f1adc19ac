//go:build apache

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/message"
)

const (
	secondLoad = 1_000_000 // the messages that are sent after the import have higher numbers
	bulk       = 20_000    // messages, so that the copy lasts long enough to be killed
)

// moveBack follows the runbook of docs/guides/migration.md to a new RocketMQ. The groups have a backlog, retries and delayed messages.
func (m *move) moveBack(brokers ...string) {
	t := m.t
	target := startApache(t, m.source.release, m.source.lock, 100, brokers...)
	export := func(nameserver string, flags ...string) *process {
		args := append([]string{"export", "rocketmq", "--to", nameserver, "--server", m.via.address, "--timeout", "30s"}, flags...)
		for _, option := range m.source.lock.importerOption {
			args = append(args, strings.Replace(option, "--from-", "--to-", 1))
		}
		return startProcess(t, "export", command(t.Context(), binary, args...))
	}
	refused := export(apacheNames, "--dry-run")
	m.requireEnd(refused, 1)
	require.Contains(t, refused.said(), "RocketMQ needs name servers of its own")
	m.sendUnusual()

	c := startClients(m.source, secondLoad)
	c.awaitHistory()
	c.tell("park")
	refused = export(target.names, "--yes")
	m.requireEnd(refused, 1)
	require.Contains(t, refused.said(), "open transactions")
	c.awaitPopFailure()
	c.tell("pause")
	paused := time.Now().UnixMilli()
	for range 5 {
		c.awaitSends(steadyKinds...)
	}
	c.tell("decide")
	c.tell("end")
	c.tell("park")
	c.awaitBroadcast()
	m.via.admin(func(ctx context.Context, a *admin.Client) error {
		_, open, err := a.Transactions(ctx, "", 1)
		if err == nil && open > 0 {
			err = fmt.Errorf("%d transactions are open", open)
		}
		return err
	})
	c.kill()
	m.note("the clients are stopped")

	m.requireEnd(export(target.names, "--dry-run"), 0)
	killed := export(target.names, "--yes")
	target.admin(func(ctx context.Context, a *admin.Client) error {
		killed.requireRunning()
		stats, err := a.TopicStats(ctx, "bulk")
		if err == nil && !slices.ContainsFunc(stats, func(q admin.QueueStats) bool { return q.Max > 0 }) {
			err = fmt.Errorf("nothing is copied: %v", stats)
		}
		return err
	})
	killed.kill()
	m.note("export is killed")
	m.requireEnd(export(target.names, "--yes"), 0)
	again := export(target.names, "--yes")
	m.requireEnd(again, 0)
	if !m.source.timers { // else a lease may have ended meanwhile
		require.Contains(t, again.said(), "copied 0 messages and 0 delayed messages")
	}
	// Compared before the consumers start: a message that was failing while its consumer stopped becomes a dead letter once more.
	require.Equal(t, m.via.count("%DLQ%retrying"), target.count("%DLQ%retrying"))
	for _, n := range m.nodes {
		n.kill()
	}

	c.forgetFirstLoad()
	c.launch(target, -1)
	c.awaitConsumed()
	m.note("each group has each message")
	c.judgeBack(paused)
	target.requireUnusual()
}

// sendUnusual stores what the Java program does not send.
func (m *move) sendUnusual() {
	for _, line := range []string{
		"topic create bulk --queues 2", fmt.Sprint("message send --topic bulk --quiet --batch 100 --body b --count ", bulk),
		"topic create state --queues 1 --broker broker-a --attribute cleanup.policy=COMPACTION", "message send --topic state --key k --body value",
		"topic create empty --queues 1 --broker broker-a",
	} {
		_, err := m.via.ask(strings.Fields(line)...)
		require.NoError(m.t, err, line)
	}
	require.NoError(m.t, m.api.call(m.t.Context(), m.via, "POST", "/topics/empty/messages", "", nil))
}

func (s *source) requireUnusual() {
	require.Equal(s.t, map[string]int{"b": bulk}, s.count("bulk"))
	require.Equal(s.t, map[string]int{"value": 1}, s.count("state"))
	require.Equal(s.t, map[string]int{"": 1}, s.count("empty"))
}

// count says how often each body is in a topic.
func (s *source) count(topic string) (counts map[string]int) {
	s.admin(func(ctx context.Context, a *admin.Client) error {
		counts = map[string]int{}
		stats, err := a.TopicStats(ctx, topic)
		for _, q := range stats {
			for next := q.Min; next < q.Max; {
				pulled, err := a.Pull(ctx, q.Queue, next, 32, "*", 0)
				if err != nil || pulled.Next <= next {
					return fmt.Errorf("no message at %d of %v: %w", next, q.Queue, err)
				}
				for _, m := range pulled.Messages {
					counts[string(m.Body)]++
				}
				next = pulled.Next
			}
		}
		return err
	})
	return counts
}

// awaitPopFailure waits until the pop consumer has refused a message that it has not got again.
func (c *clients) awaitPopFailure() {
	c.await(func() error {
		for body, f := range c.fates {
			if !c.source.timers || senderOf(body) == "plain" && f.refused > 0 && f.consumed["pop"] == 0 {
				return nil
			}
		}
		return errors.New("no popped message waits for its retry")
	})
}

// awaitBroadcast waits until the broadcast consumer has caught up, because its offsets do not move.
func (c *clients) awaitBroadcast() {
	c.await(func() error {
		for body, f := range c.fates {
			if senderOf(body) == "plain" && f.id != "" && f.consumed["broadcast"] == 0 {
				return fmt.Errorf("the broadcast consumer lacks %s", body)
			}
		}
		return nil
	})
}

func isOfFirstLoad(body string) bool {
	_, digits, _ := strings.Cut(body, "/")
	n, _ := strconv.Atoi(digits)
	return n <= secondLoad
}

// forgetFirstLoad forgets who has consumed the messages of the import, so that a repeat on RocketMQ shows.
func (c *clients) forgetFirstLoad() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for body := range c.fates {
		if isOfFirstLoad(body) {
			delete(c.fates, body)
		}
	}
}

// judgeBack checks that the groups have continued where they were paused, in order, and that no delayed message was early or lost.
func (c *clients) judgeBack(paused int64) {
	parked := map[string]int{}
	if c.source.timers {
		parked = c.source.count(message.TopicTimer)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var faults []string
	backlog := 0
	for body, f := range c.fates {
		kind, times := senderOf(body), f.consumed["push"]+f.consumed["orderly"]
		switch {
		case isOfFirstLoad(body) && times > 0:
			faults = append(faults, body+" was consumed long ago, and came again")
		case f.id == "":
		case slices.Contains(neverStored, kind) && f.first != 0:
			faults = append(faults, body+" was delivered")
		case f.first != 0 && f.first < f.due:
			faults = append(faults, fmt.Sprintf("%s came %d ms early", body, f.due-f.first))
		case kind == "distant" && parked[body] != 1, kind == "recalled" && parked[body] > 0:
			faults = append(faults, fmt.Sprintf("%s has %d timers", body, parked[body]))
		case f.due > paused && times > 1:
			faults = append(faults, fmt.Sprintf("%s came %d times", body, times))
		case f.due > paused:
			backlog++
		}
	}
	c.t.Log("acknowledged after the import:", c.acked, "of which", backlog, "were sent or due after the consumers had stopped")
	require.Empty(c.t, faults)
	require.Empty(c.t, c.disorder)
	require.Positive(c.t, backlog)
}
