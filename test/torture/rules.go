package torture

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	classic "github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/manage"
	wire "github.com/metaqio/metaq/message"
)

// ruleDelay is how long the copies of a rule may take to reach all nodes of a healthy cluster.
const ruleDelay = 2 * time.Second

func init() {
	register(feature{name: "change rules", protocols: allProtocols, manage: changeRule})
}

// A way is a request that can show messages of the actor's topic.
type way struct {
	name    string
	granted bool // by a rule for the topic
	read    func(*actor) (messages int, err error)
}

var ways = []way{
	{"a pull", true, func(a *actor) (int, error) { return a.peek(a.topic.name, 0) }},
	{"a pull of a lite topic", true, func(a *actor) (int, error) { return a.peek(a.topic.liteTopic(pick(a.random, liteTopics...)), 0) }},
	{"a list", true, (*actor).listMessages},
	{"a stream", true, (*actor).followMessages},
	{"a pull of the timers", false, func(a *actor) (int, error) { return a.peek(wire.TopicTimer, 0) }},
	{"a pull of the retries", false, func(a *actor) (int, error) { return a.peek(wire.TopicSchedule, a.below(maxRetries)) }},
	{"a pull of the half messages", false, func(a *actor) (int, error) { return a.peek(wire.TopicHalf, 0) }},
	{"a pull of the dead letters", false, func(a *actor) (int, error) { return a.peek("%DLQ%"+pick(a.random, a.topic.groups...).name, 0) }},
	{"a receive", false, (*actor).receiveAsGuest},
}

// changeRule gives a guest a new secret, and denies or allows it the topic. Then the guest tries to send and to read. It has a rule only for its own group.
func changeRule(a *actor) {
	guest, resource := "guest-"+a.topic.name, "Topic:"+a.topic.name
	if a.user != guest && !(a.create("/groups", guest, manage.NewGroup{Name: guest}) && a.addService(guest, pick(a.random, resource, "Topic:*"), "Group:"+guest)) {
		return
	}
	decision, oldSecret, secret := pick(a.random, "Allow", "Deny"), a.secret, fmt.Sprint(userSecret, " at ", a.now())
	rules := map[string]any{"rules": []access.Rule{{Resource: resource, Actions: []string{"Pub", "Sub", "Get"}, Decision: decision}}}
	e := a.operation(decision)
	a.close()
	a.user, a.secret = guest, secret
	if !a.complete(e, func() error {
		return errors.Join(a.administer(http.MethodPost, "/users/"+guest+"/rules", rules, nil), a.setSecret(guest, secret))
	}) {
		return
	}
	spread, ok := a.awaitSpread()
	if !ok {
		return
	}
	judge := func(breached bool, format string, args ...any) {
		a.inspect(func(c *checker) { c.checkAccess(spread, a.now(), breached, fmt.Sprintf(format, args...)) })
	}
	for range 3 {
		m := a.newMessage(nil)
		answer := a.send(a.protocol(), m)
		if decision == "Deny" {
			judge(answer.outcome == succeeded, "%s has sent %s against its rule", guest, m)
		}
	}
	for _, w := range sample(a.random, ways, 4) {
		messages, err := w.read(a)
		if decision == "Deny" {
			judge(messages > 0, "%s has read %d messages by %s against its rule", guest, messages, w.name)
		} else if w.granted {
			judge(isDenial(err), "%s is denied %s despite its rule: %v", guest, w.name, err)
		}
	}
	former := a.newActor(a.name, a.feature, a.topic)
	former.user, former.secret = guest, oldSecret
	_, err := former.listMessages()
	judge(err == nil || hasStatus(err, http.StatusForbidden), "%s is let in with its former secret", guest)
}

// checkAccess excuses a request if a node may have started since the rules had spread. That node goes by its last checkpoint until it has caught up.
func (c *checker) checkAccess(spread, answered time.Duration, breached bool, text string) {
	if c.breaks("rules", breached, startingNode.when(c.disturbed(spread, answered, having(Kills|Exclusive)))) {
		c.violate("rules", nil, nil, "%s", text)
	}
}

// awaitSpread returns when all nodes must have the rules: the cluster was healthy, and no fault has followed for a while.
func (a *actor) awaitSpread() (since time.Duration, ok bool) {
	for disturbed := true; disturbed; {
		since = a.now()
		status, err := a.status()
		if !period.Sleep(a.ctx, ruleDelay) {
			return 0, false
		}
		a.locked(func() { disturbed = a.disturbed(since, forever, affectsNodes) })
		disturbed = disturbed || err != nil || a.checkHealth(status) != nil
	}
	return since, true
}

func isDenial(err error) bool {
	refusal, refused := errors.AsType[*admin.Error](err)
	return refused && refusal.Code == classic.RespNoPermission || hasStatus(err, http.StatusForbidden) || hasStatus(err, http.StatusUnauthorized)
}

func (a *actor) setSecret(user, secret string) error {
	request := &classic.Command{Code: classic.ReqAuthUpdateUser, Body: fmt.Appendf(nil, `{"password":%q}`, secret)}
	request.Ext.Set("username", user)
	root := a.newActor(a.name, a.feature, a.topic)
	root.user = administrator
	_, err := root.request(root.anyNode(), request)
	return err
}

// peek pulls the first messages of a queue from each shard of the actor's topic, and counts those of that topic.
func (a *actor) peek(name string, queue int) (messages int, err error) {
	shards, err := a.route()
	if err != nil {
		return 0, err
	}
	reader, err := a.connectReader()
	if err != nil {
		return 0, err
	}
	defer func() { _ = reader.Close() }() // it has only read
	group := pick(a.random, a.user, admin.ConsumerGroup)
	for _, shard := range shards {
		page, err := reader.PullRecords(a.ctx, group, admin.Queue{Topic: name, Broker: shard.BrokerName, ID: int32(queue)}, 0, 32, 0)
		if err != nil {
			return messages, err
		}
		for rest := page.Bytes; len(rest) > 0; {
			var r wire.Record
			rest = rest[must(r.Parse(rest)):]
			if m := a.identifyRecord(&r); m != nil && m.topic.name == a.topic.name {
				messages++
			}
		}
	}
	return messages, nil
}

func (a *actor) listMessages() (int, error) {
	return a.countItems(http.MethodGet, "/messages?limit=5")
}

func (a *actor) receiveAsGuest() (int, error) {
	return a.countItems(http.MethodPost, "/receive?group="+pick(a.random, a.topic.groups...).name)
}

func (a *actor) countItems(method, route string) (int, error) {
	ctx, cancel := a.call()
	defer cancel()
	var page manage.Page[struct{}]
	err := a.api().Do(ctx, method, a.topic.path()+route, nil, &page)
	return len(page.Items), err
}

// followMessages returns at the first message.
func (a *actor) followMessages() (messages int, err error) {
	ctx, cancel := context.WithTimeout(a.ctx, ruleDelay)
	defer cancel()
	err = a.api().Do(ctx, http.MethodGet, a.topic.path()+"/events?from=earliest", nil, apiclient.Reading(func(stream io.Reader) error {
		lines := bufio.NewScanner(stream)
		for messages == 0 && lines.Scan() {
			if lines.Text() == "event: message" {
				messages++
			}
		}
		return lines.Err()
	}))
	return messages, err
}
