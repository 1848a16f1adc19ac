package guards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/stomptest"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// cell is one way under one guard. Its topic, its group, and the ID and key of its message all have the cell's name.
type cell struct {
	*cluster
	way    *way
	column *column
	name   string
	as     credential

	wait      time.Duration // of a request that can wait for messages
	began     chan struct{} // closed by a request that waits without the shard's gauge counting it
	withdrawn chan struct{} // for a way that stores its own message; closed when the rights are withdrawn
	stored    browse.Message
	handle    string // by which the way names the message: a receipt, a recall handle, a transaction's ID

	transactional *kafkatest.Producer
	holder        *amqptest.Conn  // has the message, and has not settled it
	subscriber    *stomptest.Conn // likewise

	answer  string
	refusal error
	broken  error // the first failure of the cell's set-up
}

func (c *cell) ctx() context.Context { return c.t.Context() }

// body is that of the cell's message. No answer has it unless it has the message.
func (c *cell) body() string { return "the content of " + c.name }

// claims are the further properties of the cell's message.
func (c *cell) claims() map[string]string {
	if c.column == nil || c.column.claim[0] == "" {
		return map[string]string{}
	}
	return map[string]string{c.column.claim[0]: c.column.claim[1]}
}

func (c *cell) xid() string { return fmt.Sprintf("1:%x:", c.name) }

// lite is the lite topic that the cell uses.
func (c *cell) lite() string { return message.LightPrefix + "$" + c.name + "$room" }

// must notes a failure of the set-up.
func (c *cell) must(answer string, err error) string {
	c.broken = cmp.Or(c.broken, err)
	return answer
}

func (c *cell) set(method, path string, in, out any) {
	c.must("", c.administer(method, c.fill(path), in, out))
}

// fill puts the cell's names into a path of the HTTP API.
func (c *cell) fill(path string) string {
	return strings.NewReplacer("{topic}", c.name, "{group}", c.name, "{id}", c.name, "{xid}", c.xid(), "{client}", c.name, "{shard}", shard,
		"{position}", fmt.Sprint(c.stored.Position), "{cluster}", "other", "{binding}", c.name, "{queue}", c.name).Replace(path)
}

// request calls the HTTP API, and returns the text of the answer.
func (c *cell) request(client *apiclient.Client, method, path string, in any) (string, error) {
	var text strings.Builder
	err := client.Do(c.ctx(), method, c.fill(path), in, apiclient.Reading(func(body io.Reader) error {
		_, err := io.Copy(&text, body)
		return err
	}))
	return text.String(), err
}

// lists reports whether root finds a text in an answer.
func (c *cell) lists(path, text string) bool {
	return strings.Contains(c.must(c.request(c.api(root), "GET", path, nil)), text)
}

// eventually waits for an effect that follows its request.
func (c *cell) eventually(what string, done func() bool) {
	ctx, cancel := context.WithTimeout(c.ctx(), patience)
	defer cancel()
	for !done() && c.broken == nil {
		if !period.Sleep(ctx, 20*time.Millisecond) {
			c.must("", errors.New("waited in vain for "+what))
		}
	}
}

// The effects of ways.

func isStored(c *cell) bool { return c.lists("/topics/{topic}/messages?shard={shard}", c.body()) }

func isDelayed(c *cell) bool { return c.lists("/timers?topic={topic}", `"`+shard+`"`) }

func isRecalled(c *cell) bool { return !isDelayed(c) }

func isHalf(c *cell) bool { return c.isHalfIn(shard) }

func (c *cell) isHalfIn(shard string) bool {
	var open manage.Page[deferred.Transaction]
	c.set("GET", "/transactions?limit=1000", nil, &open)
	return slices.ContainsFunc(open.Items, func(t deferred.Transaction) bool { return t.Topic == c.name && t.Shard == shard })
}

func isShown(c *cell) bool { return strings.Contains(c.answer, c.body()) }

func succeeded(c *cell) bool { return c.refusal == nil }

// answers is the effect of a way that cannot be prepared: its request is past the guards if it fails with a text.
func answers(text string) func(*cell) bool {
	return func(c *cell) bool { return c.refusal == nil || strings.Contains(c.refusal.Error(), text) }
}

// find returns the newest copy of the cell's message in a topic.
func (c *cell) find(topic string) (found bool) {
	var page manage.Page[browse.Message]
	c.set("GET", "/messages?key={id}", nil, &page)
	for _, m := range page.Items {
		if m.Topic == topic && m.Shard == shard {
			c.stored, found = m, true
		}
	}
	return found
}

// The preparations of ways, which root makes before the guard is set.

// withMessage stores the cell's message with properties.
func withMessage(properties ...string) func(*cell) {
	return func(c *cell) {
		answer, err := c.send(root, c.name, properties...)
		c.must("", err)
		if err != nil {
			return
		}
		_, position, err := message.ParseOffsetID(answer.Ext.Text("msgId"))
		c.must("", err)
		c.stored.Position, c.handle = int64(position), answer.Ext.Text("recallHandle")
		c.set("GET", "/messages/{shard}/{position}", nil, &c.stored)
	}
}

var (
	plain   = withMessage()
	delayed = withMessage(message.PropertyTimerDelaySec, "3600")
	half    = withMessage(message.PropertyHalf, "true", message.PropertyProducerGroup, producer)
)

func inLite(c *cell) { withMessage(message.PropertyMultiDispatch, c.lite())(c) }

// nothing prepares a way that brings its message.
func nothing(*cell) {}

// dead makes a dead letter of the cell's message.
func dead(c *cell) {
	plain(c)
	c.must(c.sendBack(root, -1))
	c.eventually("the dead letter", func() bool { return c.find(message.DLQTopic(c.name)) })
}

// consumed gives the group an offset.
func consumed(c *cell) {
	plain(c)
	c.must(c.commit(root))
}
