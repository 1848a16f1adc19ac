//go:build apache

package cluster_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
)

// fate is what the clients have said of one message.
type fate struct {
	id, broker string // empty unless a send was acknowledged
	due        int64  // it must not arrive before
	first      int64  // when it arrived first
	consumed   map[string]int
	refused    int
}

// clients is the running Moving.java. The kind of a message is what its body begins with.
type clients struct {
	*process
	source *source
	in     io.Writer
	done   chan struct{}

	assigning []string // further groups that consume plain messages

	mu       sync.Mutex // guards the following
	fates    map[string]*fate
	acked    map[string]int      // by kind
	failed   map[string][]string // by kind
	newest   map[string]int      // the highest number consumed, by kind of ordered messages
	homes    map[string]string   // the broker that got the last one, likewise
	moves    []string            // of order keys to another broker
	disorder []string
	found    []string
}

func startClients(s *source, after int) *clients {
	c := &clients{
		done:  make(chan struct{}, 1),
		fates: map[string]*fate{}, acked: map[string]int{}, failed: map[string][]string{}, newest: map[string]int{}, homes: map[string]string{},
	}
	c.launch(s, after)
	return c
}

// launch starts the program, or another one in its place.
func (c *clients) launch(s *source, after int) {
	var out io.ReadCloser
	c.source = s
	c.process, c.in, out = s.startClients(after)
	go func() {
		defer out.Close()
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.hear(lines.Text())
		}
	}()
}

func (c *clients) hear(line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var event, body, word, broker string
	var at int64
	fmt.Sscan(line, &event, &body, &word, &at, &broker)
	kind, digits, _ := strings.Cut(body, "/")
	f := c.fates[body]
	if f == nil {
		f = &fate{consumed: map[string]int{}}
	}
	switch event {
	case "done":
		c.done <- struct{}{}
	case "found":
		c.found = append(c.found, body)
	case "failed":
		c.failed[kind] = append(c.failed[kind], line)
	case "sent":
		c.fates[body], f.id, f.due, f.broker = f, word, at, broker
		c.acked[kind]++
		if strings.HasPrefix(kind, "ordered-") {
			if last := c.homes[kind]; last != "" && last != broker {
				c.moves = append(c.moves, fmt.Sprintf("%s went to %s at %s, its predecessor to %s", body, broker, clock(at), last))
			}
			c.homes[kind] = broker
		}
	case "refused":
		c.fates[body] = f
		f.refused++
	case "consumed":
		n, _ := strconv.Atoi(digits)
		if word == "orderly" && f.first == 0 {
			if n < c.newest[kind] {
				c.disorder = append(c.disorder, fmt.Sprint(body, " after ", c.newest[kind]))
			}
			c.newest[kind] = max(n, c.newest[kind])
		}
		c.fates[body] = f
		if f.first == 0 {
			f.first = at
		}
		f.consumed[word]++
	}
}

func (c *clients) tell(words ...any) {
	c.t.Helper()
	_, err := fmt.Fprintln(c.in, words...)
	require.NoError(c.t, err)
	select {
	case <-c.done:
	case <-c.ended:
		c.requireRunning()
	case <-time.After(2 * limit):
		c.t.Fatalf("the Java program does not answer %v", words)
	}
}

// await repeats f under the lock until it succeeds.
func (c *clients) await(f func() error) {
	c.t.Helper()
	eventually(c.t, func() error {
		c.requireRunning()
		c.mu.Lock()
		defer c.mu.Unlock()
		return f()
	})
}

// groupsOf names the groups that have to consume a kind.
func (c *clients) groupsOf(kind string) []string {
	switch {
	case kind == "plain" && c.source.timers:
		return append([]string{"push", "broadcast", "pop"}, c.assigning...)
	case kind == "plain":
		return append([]string{"push", "broadcast"}, c.assigning...)
	case kind == "retried":
		return []string{"retrying"}
	case strings.HasPrefix(kind, "ordered-"):
		return []string{"orderly"}
	case slices.Contains(storedOnce, kind):
		return []string{"push"}
	}
	return nil
}

var (
	storedOnce  = []string{"level", "timer", "commit", "checked", "undecided"}
	neverStored = []string{"rollback", "recalled", "distant"}
	steadyKinds = []string{"plain", "ordered-0", "ordered-1", "ordered-2", "ordered-3", "level", "commit", "rollback", "checked", "retried", "dead"}
)

// awaitSends waits until some more messages of the kinds are acknowledged.
func (c *clients) awaitSends(kinds ...string) {
	c.t.Helper()
	c.mu.Lock()
	before := maps.Clone(c.acked)
	c.mu.Unlock()
	c.await(func() error {
		for _, kind := range kinds {
			errs := c.failed[kind]
			if c.acked[kind] < before[kind]+4 {
				return fmt.Errorf("sends of kind %s get no further than %d: %q", kind, c.acked[kind], errs[max(len(errs)-1, 0):])
			}
		}
		return nil
	})
}

// awaitOrderedAttempts waits until n more sends of ordered messages have succeeded or failed. The sender pauses 100 ms after a failure.
func (c *clients) awaitOrderedAttempts(n int) {
	c.t.Helper()
	want := -1
	c.await(func() error {
		has := 0
		for kind := range c.homes {
			has += c.acked[kind] + len(c.failed[kind])
		}
		if want < 0 {
			want = has + n
		}
		if has < want {
			return fmt.Errorf("%d of %d attempts to send ordered messages", has, want)
		}
		return nil
	})
}

// awaitHistory waits until each group has consumed from each broker, and each broker has a dead letter. It returns a plain message of each broker.
func (c *clients) awaitHistory() (old map[string]fate) {
	c.t.Helper()
	c.await(func() error {
		seen := map[string]string{}
		for body, f := range c.fates {
			for group := range f.consumed {
				seen[f.broker+group] = body
			}
			if senderOf(body) == "dead" && f.refused > 2 {
				seen[f.broker+"dead"] = body
			}
		}
		old = map[string]fate{}
		for _, broker := range []string{brokerA, brokerB} {
			for _, group := range append(c.groupsOf("plain"), "orderly", "retrying", "dead") {
				if seen[broker+group] == "" {
					return fmt.Errorf("nothing of %s is known from %s", group, broker)
				}
			}
			body := seen[broker+"broadcast"]
			old[body] = *c.fates[body]
		}
		return nil
	})
	return old
}

// awaitConsumed waits until each acknowledged message has reached its groups.
func (c *clients) awaitConsumed() {
	c.t.Helper()
	c.await(func() error {
		var lacking []string
		for body, f := range c.fates {
			for _, group := range c.groupsOf(senderOf(body)) {
				if f.id != "" && f.consumed[group] == 0 {
					lacking = append(lacking, fmt.Sprintf("%s of %s by %s (due %s, refused %d)", body, f.broker, group, clock(f.due), f.refused))
				}
			}
		}
		slices.Sort(lacking)
		if len(lacking) > 0 {
			return fmt.Errorf("%d messages are not consumed: %q", len(lacking), lacking[:min(len(lacking), 20)])
		}
		return nil
	})
}

func clock(ms int64) string { return time.UnixMilli(ms).Format("15:04:05.000") }

// count says how often each body is in the topics.
func (n *node) count(topics ...string) map[string]int {
	counts := map[string]int{}
	for _, topic := range topics {
		for _, body := range n.read(topic) {
			counts[body]++
		}
	}
	return counts
}

// judge compares what the clients were promised with what they got, and with what MetaQ has. The senders have ended.
func (c *clients) judge(n *node) {
	t := c.t
	c.awaitConsumed()
	c.await(func() error {
		letters := n.count("%DLQ%retrying")
		for body, f := range c.fates {
			if senderOf(body) == "dead" && f.id != "" && letters[body] == 0 {
				return fmt.Errorf("%s of %s is no dead letter after %d failures", body, f.broker, f.refused)
			}
		}
		return nil
	})
	stored, pending := n.count("plain", "ordered", "delayed", "transactions", "failing"), n.pendingTimers()
	c.mu.Lock()
	defer c.mu.Unlock()
	var faults []string
	again, popRetries := map[string]int{}, 0
	for body, f := range c.fates {
		kind, fault := senderOf(body), ""
		switch never := slices.Contains(neverStored, kind); {
		case f.id == "":
		case never && (stored[body] > 0 || f.first != 0):
			fault = "was delivered"
		case !never && stored[body] == 0, slices.Contains(storedOnce, kind) && stored[body] > 1:
			fault = fmt.Sprintf("is stored %d times", stored[body])
		case f.first != 0 && f.first < f.due:
			fault = fmt.Sprintf("came %d ms early", f.due-f.first)
		case kind == "distant" && pending[body] != 1, kind != "distant" && pending[body] > 0 && kind != "dead" && kind != "retried":
			fault = fmt.Sprintf("has %d pending timers", pending[body])
		}
		if fault != "" {
			faults = append(faults, fmt.Sprintf("%s of %s, due at %s, %s", body, f.broker, clock(f.due), fault))
		}
		if kind == "plain" {
			popRetries += f.refused
		}
		kind, _, _ = strings.Cut(kind, "-")
		for group, times := range f.consumed {
			again[kind+" by "+group] += times - 1
		}
		again[kind+" stored"] += max(stored[body]-1, 0)
	}
	maps.DeleteFunc(again, func(_ string, n int) bool { return n == 0 })
	t.Log("acknowledged:", c.acked)
	// A group gets again what it had consumed but not yet committed or acknowledged at the source. A send that is repeated may be stored twice.
	t.Log("duplicates:", again)
	for kind, errs := range c.failed {
		t.Logf("%d sends of kind %s have failed, the first: %.300s", len(errs), kind, errs[0])
	}
	require.Empty(t, faults)
	require.Empty(t, c.moves)
	require.Empty(t, c.disorder)
	require.Empty(t, slices.Concat(c.failed["plain"], c.failed["retried"], c.failed["dead"]), "unordered producers see no error")
	require.Positive(t, c.acked["undecided"])
	require.Equal(t, c.source.timers, c.acked["recalled"] > 0 && c.acked["distant"] > 0 && popRetries > 0)
}

// pendingTimers counts those of the topic delayed, by body.
func (n *node) pendingTimers() (bodies map[string]int) {
	n.admin(func(ctx context.Context, a *admin.Client) error {
		bodies = map[string]int{}
		timers, _, err := a.Timers(ctx, "delayed", 1000)
		for _, timer := range timers {
			m, err := a.TimedMessage(ctx, timer)
			if err != nil {
				return err
			}
			bodies[string(m.Body)]++
		}
		return err
	})
	return bodies
}

// requireFound looks for a message that was stored before a time: by ID, by key, and with the Java client by key in that range of times.
func (c *clients) requireFound(n *node, body string, f fate, before time.Time) {
	var byID admin.Message
	var byKey []admin.Message
	n.admin(func(ctx context.Context, a *admin.Client) (err error) {
		if byID, err = a.ByID(ctx, "plain", f.id); err == nil {
			byKey, err = a.ByKey(ctx, "plain", body, false, 8)
		}
		return err
	})
	require.Equal(c.t, body, string(byID.Body))
	require.Equal(c.t, f.broker, byID.Broker)
	require.Equal(c.t, []admin.Message{byID}, byKey)
	c.tell("find", "plain", body, f.due, before.UnixMilli())
	c.mu.Lock()
	defer c.mu.Unlock()
	require.Contains(c.t, c.found, body)
}
