package cluster_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/cluster/health"
)

// checkRoutes uses the HTTP API through each node, at each shard. A request may fail only if there was an election meanwhile.
func (c *apiClient) checkRoutes(g group, prefix string) {
	sameTerm := func(a, b health.ShardStatus) bool { return a.Term == b.Term }
	for attempt := 0; ; attempt++ {
		before := g.awaitBalance()
		var rounds errgroup.Group
		for i := range g {
			r := apiRound{c, slices.Concat(g[i:], g[:i]), fmt.Sprint(prefix, "-", attempt, "-", i)}
			rounds.Go(func() error { return r.run(g[0].t.Context()) })
		}
		err := rounds.Wait()
		if err == nil || attempt == 10 || slices.EqualFunc(before, g.awaitBalance(), sameTerm) {
			require.NoError(g[0].t, err)
			return
		}
		g[0].t.Log("an election has interrupted the HTTP requests:", err)
	}
}

// apiRound uses a new topic. Its steps go through different nodes, so receipts and recall handles pass from one program to the other.
type apiRound struct {
	*apiClient
	nodes group
	topic string
}

const receiveTagged = "tag=wanted&wait=20s&invisible=1h&max=32"

func (r apiRound) run(ctx context.Context) error {
	if err := r.call(ctx, r.nodes[0], http.MethodPost, "/topics", object{"name": r.topic, "queues": 1}, nil); err != nil {
		return err
	}
	var topics page[struct{ Name string }]
	if err := r.call(ctx, r.nodes[1], http.MethodGet, "/topics?limit=1000", nil, &topics); err != nil {
		return err
	}
	if !slices.Contains(topics.Items, struct{ Name string }{r.topic}) || len(topics.Missing) > 0 {
		return fmt.Errorf("the list of topics lacks %s or a shard: %v", r.topic, topics)
	}
	if html, err := r.request(ctx, r.nodes[2], http.MethodGet, "/console/topics/"+r.topic, nil); err != nil || !strings.Contains(string(html), shardNames[2]) {
		return errors.Join(err, fmt.Errorf("the console does not show the queues of %s: %s", r.topic, html))
	}
	// The stream outlasts dozens of requests, so a request's timeout applies to each wait for the stream, and not to its whole life.
	streaming := *r.apiClient
	streaming.client.Timeout = 0
	streamCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(r.client.Timeout, cancel)
	defer timeout.Stop()
	events, err := streaming.open(streamCtx, r.nodes[2], http.MethodGet, "/api/v1/topics/"+r.topic+"/events?from=earliest", nil)
	if err != nil {
		return err
	}
	defer events.Close()
	lines := bufio.NewScanner(events)
	for _, shard := range shardNames {
		timeout.Stop()
		for _, step := range []func(context.Context, string) error{r.receiveWaiting, r.extendBatch, r.recall} {
			if err := step(ctx, shard); err != nil {
				return fmt.Errorf("shard %s: %w", shard, err)
			}
		}
		timeout.Reset(r.client.Timeout)
		for !strings.Contains(lines.Text(), `"body":"single"`) || !strings.Contains(lines.Text(), `"shard":"`+shard) {
			if !lines.Scan() {
				return errors.Join(lines.Err(), fmt.Errorf("the event stream has ended without the message of shard %s", shard))
			}
		}
	}
	return r.call(ctx, r.nodes[0], http.MethodDelete, "/topics/"+r.topic, nil, nil)
}

// receiveWaiting sends two messages while a receive waits in all shards for the tag of the second, and acknowledges that message.
func (r apiRound) receiveWaiting(ctx context.Context, shard string) error {
	var got []apiMessage
	var receiving errgroup.Group
	receiving.Go(func() (err error) {
		got, err = r.receive(ctx, r.nodes[1], r.topic, receiveTagged)
		return err
	})
	_, otherErr := r.send(ctx, r.nodes[0], r.topic, "tag=other&shard="+shard, "passed over")
	sent, err := r.send(ctx, r.nodes[0], r.topic, "tag=wanted&shard="+shard, "single")
	if err := errors.Join(otherErr, err, receiving.Wait()); err != nil {
		return err
	}
	if sent.place() != (place{queue{shard, 0}, 1}) || len(got) != 1 || got[0].place() != sent.place() || got[0].Body != "single" {
		return fmt.Errorf("sent %+v, and received %+v", sent, got)
	}
	return r.ack(ctx, r.nodes[2], r.topic, got...)
}

// extendBatch sends two messages. It acknowledges the first with an extended receipt, and gives the second back, which alone must come again.
func (r apiRound) extendBatch(ctx context.Context, shard string) error {
	sent, err := r.sendBatch(ctx, r.nodes[0], r.topic, object{"body": "kept", "tag": "wanted", "shard": shard}, object{"body": "returned", "tag": "wanted", "shard": shard})
	if err != nil {
		return err
	}
	got, err := r.receive(ctx, r.nodes[1], r.topic, receiveTagged+"&shard="+shard)
	if err != nil || !slices.EqualFunc(sent, got, func(a, b apiMessage) bool { return a.place() == b.place() }) {
		return errors.Join(err, fmt.Errorf("sent %+v, and received %+v", sent, got))
	}
	extend := func(m *apiMessage, invisible string) error {
		return r.call(ctx, r.nodes[2], http.MethodPost, "/topics/"+r.topic+"/extend?group=http&invisible="+invisible, object{"receipt": m.Receipt}, m)
	}
	if err := extend(&got[0], "2h"); err != nil {
		return err
	}
	if err := r.ack(ctx, r.nodes[0], r.topic, got[0]); err != nil {
		return err
	}
	switch refused, ok := errors.AsType[*statusError](extend(&got[0], "1ms")); {
	case !ok:
		return errors.New("extending an acknowledged message is not refused")
	case refused.status/100 != 4:
		return fmt.Errorf("extending an acknowledged message has the wrong refusal: %w", refused)
	}
	if err := extend(&got[1], "1ms"); err != nil {
		return err
	}
	got, err = r.receive(ctx, r.nodes[0], r.topic, receiveTagged)
	if err != nil || len(got) != 1 || got[0].Body != "returned" || got[0].Attempts != 1 {
		return errors.Join(err, fmt.Errorf("in place of the returned message came %+v", got))
	}
	return r.ack(ctx, r.nodes[1], r.topic, got...)
}

func (r apiRound) recall(ctx context.Context, shard string) error {
	countTimers := func(want int) error {
		var timers page[object]
		if err := r.call(ctx, r.nodes[2], http.MethodGet, "/timers?topic="+r.topic, nil, &timers); err != nil || len(timers.Items) != want {
			return errors.Join(err, fmt.Errorf("wanted %d delayed messages: %v", want, timers))
		}
		return nil
	}
	sent, err := r.send(ctx, r.nodes[0], r.topic, "delay=1h&shard="+shard, "recalled")
	if err != nil {
		return err
	}
	if err := countTimers(1); err != nil {
		return err
	}
	if err := r.call(ctx, r.nodes[1], http.MethodPost, "/topics/"+r.topic+"/recall", object{"recall_handle": sent.Handle}, nil); err != nil {
		return err
	}
	return countTimers(0)
}

// awaitCompleteSample waits until the console, through each node, shows a sample with every replica. An earlier sample may lack a node that was down.
func (c *apiClient) awaitCompleteSample(g group) {
	for _, n := range g {
		eventually(n.t, func() error {
			html, err := c.request(n.t.Context(), n, http.MethodGet, "/console/nodes", nil)
			count := func(text string) int { return strings.Count(string(html), text) }
			if err == nil && (count("did not answer") > 0 || count(">Leader<") != len(shardNames) || count(">Follower<") != len(shardNames)*(len(g)-1)) {
				return fmt.Errorf("the sample lacks a node: %s", html)
			}
			return err
		})
	}
}
