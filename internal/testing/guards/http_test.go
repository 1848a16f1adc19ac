package guards

import (
	"bufio"
	"context"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// route is a way that makes one request to the HTTP API. The target is a route, and may have a query. body may be nil.
func route(target string, traits trait, needs right, prepare func(*cell), body func(*cell) any) *way {
	entry, _, _ := strings.Cut(target, "?")
	method, path, _ := strings.Cut(target, " ")
	return &way{entry: "HTTP " + entry, traits: traits, needs: needs, prepare: prepare, act: func(c *cell) (string, error) {
		var in any
		if body != nil {
			in = body(c)
		}
		claims := ""
		for name, value := range c.claims() {
			claims += "&property=" + url.QueryEscape(name+"="+value)
		}
		return c.request(c.api(c.as), method, strings.NewReplacer("{wait}", c.wait.String(), "{claims}", claims).Replace(path), in)
	}}
}

func noFields(*cell) any { return fields{} }

// received leases the cell's message.
func received(c *cell) {
	plain(c)
	var got manage.Page[struct{ Receipt string }]
	c.eventually("a message", func() bool {
		c.set("POST", "/topics/{topic}/receive?group={group}&shard={shard}&invisible="+invisible.String(), nil, &got)
		return len(got.Items) > 0
	})
	if c.broken == nil {
		c.handle = got.Items[0].Receipt
	}
}

// listStored lists the topic that stores the cell's message.
func listStored(variant string, traits trait, needs right, prepare func(*cell)) *way {
	return &way{entry: "HTTP GET /topics/{topic}/messages", variant: variant, traits: shows | traits, needs: needs, prepare: prepare, act: func(c *cell) (string, error) {
		return c.request(c.api(c.as), "GET", "/topics/"+url.PathEscape(c.stored.Topic)+"/messages?key={id}", nil)
	}}
}

// follow reads a stream of events until it has the message, or ends.
func follow(c *cell) (text string, err error) {
	ctx, cancel := context.WithCancel(c.ctx())
	defer cancel()
	err = c.api(c.as).Do(ctx, "GET", c.fill("/topics/{topic}/events?from=earliest"), nil, apiclient.Reading(func(body io.Reader) error {
		close(c.began)
		if c.column.silent && c.column != rateLimit && c.column != breaker { // those do not stop a stream
			defer time.AfterFunc(withdrawalTime, cancel).Stop()
		}
		for lines := bufio.NewScanner(body); !strings.Contains(text, c.body()) && lines.Scan(); {
			text += lines.Text()
		}
		return nil
	}))
	return text, err
}

func httpMessaging() []*way {
	const consumer = settles | namesGroup
	body := func(c *cell) any { return apiclient.Bytes(c.body()) }
	return []*way{
		route("POST /topics/{topic}/messages?shard={shard}&queue=0{claims}", stores, publish, nothing, body),
		route("POST /topics/{topic}/messages?shard={shard}&queue=0&delay=1h&key={id}{claims}", stores, publish, nothing, body).with("delayed", isDelayed),
		route("POST /topics/{topic}/batch", stores, publish, nothing, func(c *cell) any {
			return fields{"messages": []fields{{"body": c.body(), "shard": shard, "queue": 0, "properties": c.claims()}}}
		}),
		route("POST /topics/{topic}/ack-and-send?group={group}", stores|namesGroup|drains, transform, received, func(c *cell) any {
			return fields{"receipts": []string{c.handle}, "messages": []fields{{"topic": c.name, "body": "transformed: " + c.body(), "properties": c.claims()}}}
		}).with("", func(c *cell) bool { return c.lists("/topics/{topic}/messages", "transformed") }),
		route("POST /topics/{topic}/receive?group={group}&wait={wait}", delivers|namesGroup|waits, subscribe, plain, nil),
		route("POST /topics/{topic}/recall", settles, publish, delayed, func(c *cell) any { return fields{"recall_handle": c.handle} }).with("", isRecalled),
		route("POST /topics/{topic}/ack?group={group}", consumer, subscribe, received, func(c *cell) any { return fields{"receipts": []string{c.handle}} }),
		route("POST /topics/{topic}/extend?group={group}&invisible=1h", consumer, subscribe, received, func(c *cell) any { return fields{"receipt": c.handle} }),
	}
}

func httpShows() []*way {
	const letters = shows | namesGroup | ofGroup
	return []*way{
		listStored("", 0, look, plain),
		listStored("of delayed messages", namesGroup, readWaiting, delayed),
		listStored("of half messages", namesGroup, readWaiting, half),
		listStored("of dead letters", namesGroup|ofGroup, look, dead),
		{entry: "HTTP GET /topics/{topic}/events", traits: shows | waits | uncounted, needs: look, prepare: plain, act: follow},
		route("GET /topics/{topic}/search?text=content", shows, look, plain, nil),
		route("GET /messages?key={id}", shows, look, plain, nil),
		route("GET /messages?key={id}", shows, look, delayed, nil).with("delayed", nil),
		route("GET /messages/{id}", shows, look, plain, nil),
		route("GET /messages/{shard}/{position}", shows, look, plain, nil),
		route("GET /messages/{shard}/{position}", shows, look, half, nil).with("in a transaction", nil),
		route("GET /messages/{shard}/{position}/body", shows, look, plain, nil),
		route("GET /dead-letters/{group}", letters, look, dead, nil),
		route("GET /dead-letters/{group}/export?format=jsonl", letters, look, dead, nil),
	}
}

func httpMoves() []*way {
	const group, letters, byOperator = moves | namesGroup, moves | namesGroup | ofGroup, moves | ofCluster
	return []*way{
		route("POST /groups/{group}/reset", group, update, consumed, func(c *cell) any { return fields{"topic": c.name, "to": "earliest"} }),
		route("POST /groups/{group}/reset", group, update, consumed, func(c *cell) any { return fields{"topic": c.name, "like_group": carrier} }).
			with("like another group", answers("no offset")),
		route("DELETE /groups/{group}/offsets/{topic}", group, update, consumed, nil),
		route("POST /groups/{group}/members/{client}/consume", group, redeliver, online, func(c *cell) any { return c.stored.Ref }),
		route("POST /dead-letters/{group}/{shard}/{position}/resend", letters, redeliver, dead, nil),
		route("POST /dead-letters/{group}/resend", letters, redeliver, dead, noFields),
		route("POST /dead-letters/{group}/dismiss", letters, redeliver, dead, noFields),
		route("DELETE /timers/{shard}/{position}", moves, updateAll, delayed, nil).with("", isRecalled),
		route("POST /transactions/{shard}/{position}/commit", byOperator, operate, half, nil).with("", isStored),
		route("POST /transactions/{shard}/{position}/rollback", byOperator, operate, half, nil),
		route("POST /transactions/{shard}/{position}/resume", byOperator, operate, half, nil).with("", answers(message.TopicTransactionStale)),
		route("POST /transactions/{shard}/{position}/dismiss", byOperator, operate, half, nil).with("", answers(message.TopicTransactionStale)),
		route("POST /kafka-transactions/abort", byOperator, operate, openedByRoot, func(c *cell) any { return fields{"transactional_id": c.name} }),
		route("POST /branches/{shard}/{xid}/commit", byOperator, operate, prepared, nil).with("", isStored),
		route("POST /branches/{shard}/{xid}/rollback", byOperator, operate, prepared, nil),
	}
}

func httpCopies() (all []*way) {
	for _, target := range []string{
		"POST /backups", "POST /backups/{shard}/log", "GET /backups/{shard}/base", "POST /imports/{shard}/copy", "POST /imports/{shard}/adopt",
		"POST /imports/{shard}/offsets", "POST /imports/{shard}/compare", "POST /takeovers/{cluster}/salvage/{shard}", "POST /cluster/spools/salvage",
	} {
		all = append(all, route(target, copies|ofCluster, operate, nothing, noFields))
	}
	return all
}
