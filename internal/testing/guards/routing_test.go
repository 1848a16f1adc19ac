package guards

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// The nodes of a cell's bindings. No guard protects the side topic.

func ownTopic(c *cell) graph.Node    { return graph.Node(c.name) }
func ownExchange(c *cell) graph.Node { return graph.ExchangeNode(c.name) }
func sideTopic(c *cell) graph.Node   { return graph.Node(carrier + "-" + c.name) }

// chain is the nodes that the cell's message passes, with a binding between each two.
type chain struct {
	nodes  []func(*cell) graph.Node
	ofUser int // the binding that the cell's user creates; root creates the others
}

func via(ofUser int, nodes ...func(*cell) graph.Node) chain { return chain{nodes, ofUser} }

func (chain) binding(c *cell, i int) string { return fmt.Sprintf("%s-%d", c.name, i) }

// bind creates the bindings, and returns the refusal of the user's. The options are for the first, which is created last.
func (p chain) bind(c *cell, options routing.BindRequest) error {
	c.set("POST", "/exchanges", graph.Exchange{Name: c.name, Type: graph.Fanout}, nil)
	for i := len(p.nodes) - 2; i >= 0; i-- {
		var r routing.BindRequest
		if i == 0 {
			r = options
		}
		r.Definition = graph.Definition{Name: p.binding(c, i), From: p.nodes[i](c), To: p.nodes[i+1](c)}
		if i != p.ofUser {
			c.set("POST", "/bindings", r, nil)
		} else if _, err := c.request(c.api(c.as), "POST", "/bindings", r); err != nil {
			return err
		}
	}
	return nil
}

func (p chain) send(c *cell) { c.must(bodyOf(c.send(root, string(p.nodes[0](c))))) }

func (p chain) hasArrived(c *cell) bool {
	return c.lists("/topics/"+string(p.nodes[len(p.nodes)-1](c))+"/messages", c.body())
}

// outcome waits until the copy is stored, or the forwarder names the column's guard. Other problems pass, such as a pause that has just ended.
func (p chain) outcome(c *cell) (refusal error) {
	var b routing.Binding
	c.eventually("the copy, or the cause of its absence", func() bool {
		refusal = nil
		if p.hasArrived(c) {
			return true
		}
		b = routing.Binding{}
		c.set("GET", "/bindings/"+p.binding(c, 0), nil, &b)
		if b.Problem != "" && (b.Lag > 0 || b.State == routing.AwaitingConsent) {
			refusal = errors.New(b.Problem)
		} else if c.find(message.DLQTopic(letters.BindingGroup(p.binding(c, len(p.nodes)-2)))) {
			refusal = fmt.Errorf("it is a dead letter: %v", c.stored.Properties)
		}
		return refusal != nil && c.isGuarded() && c.column.explains(refusal)
	})
	if c.broken != nil {
		c.broken = fmt.Errorf("%w; the binding is %s: %w", c.broken, b.State, refusal)
	} else if refusal != nil { // a binding's state does not come from the forwarder alone, which gets the time to do wrong
		<-time.After(withdrawalTime)
		if c.column == unapproved { // the environment is open again when the cell is judged, and the binding would rightly go on
			c.set("PATCH", "/bindings/"+p.binding(c, 0), fields{"paused": true}, nil)
		}
	}
	return cmp.Or(c.broken, refusal)
}

// forwarding is a way whose bindings are created under the guard, and copy a message that is stored already.
func forwarding(variant string, traits trait, p chain) *way {
	return (&way{entry: "HTTP POST /bindings", traits: traits | routes | binds, needs: forward, prepare: p.send, act: func(c *cell) (string, error) {
		if err := p.bind(c, routing.BindRequest{Since: "earliest"}); err != nil {
			return "", err
		}
		return "", p.outcome(c)
	}}).with(variant, p.effect(traits))
}

// forwardingLater is a way whose bindings are older than the guard. A pause keeps its message back until the guard is set.
func forwardingLater(variant string, traits trait, p chain) *way {
	w := &way{entry: "HTTP POST /bindings", traits: traits | routes | waits | uncounted, needs: forward}
	w.prepare = func(c *cell) {
		if !c.column.waiting {
			c.refusal = p.bind(c, routing.BindRequest{Paused: true})
		}
		p.send(c)
	}
	w.act = func(c *cell) (string, error) {
		if c.column.waiting {
			c.refusal = p.bind(c, routing.BindRequest{})
			close(c.began)
		} else if c.refusal == nil {
			c.set("PATCH", "/bindings/"+p.binding(c, 0), fields{"paused": false}, nil)
		}
		if c.refusal != nil {
			return "", c.refusal
		}
		return "", p.outcome(c)
	}
	return w.with(variant+", before the guard", p.effect(traits))
}

func (p chain) effect(traits trait) func(*cell) bool {
	if traits&stores != 0 {
		return isStored
	}
	return p.hasArrived
}

// refusalOf returns why the only copy of a published message is not stored.
func refusalOf(p *routing.Published) error {
	switch {
	case len(p.Copies) != 1:
		return fmt.Errorf("the message has %d copies", len(p.Copies))
	case p.Copies[0].Problem != nil:
		return p.Copies[0].Problem
	case p.Copies[0].Sent == nil:
		return errors.New(p.Copies[0].Skipped)
	}
	return nil
}

func (c *cell) published() fields {
	return fields{"id": c.name, "keys": []string{c.name}, "body": c.body(), "properties": c.claims()}
}

func (c *cell) publishOverHTTP(as credential) error {
	var page manage.Page[routing.Published]
	if err := c.api(as).Do(c.ctx(), "POST", "/exchanges/"+c.name+"/publish", fields{"messages": []fields{c.published()}}, &page); err != nil && !problem.DecodeItems(err, &page.Items) {
		return err
	}
	return refusalOf(&page.Items[0])
}

func (c *cell) publishClassic(as credential) error {
	body, _ := json.Marshal(c.published()) // it has only strings
	answer, err := c.call(as, protocol.ReqPublish, &protocol.PublishRequest{Exchange: c.name}, body)
	if err != nil {
		return err
	}
	var p routing.Published
	return cmp.Or(json.Unmarshal(answer.Body, &p), refusalOf(&p))
}

// withheld returns the cause if the cell's message is a dead letter of a binding.
func (c *cell) withheld() error {
	var page manage.Page[browse.Message]
	c.set("GET", "/messages?key={id}", nil, &page)
	for _, m := range page.Items {
		if _, ok := letters.BindingOf(strings.TrimPrefix(m.Topic, message.DLQPrefix)); ok {
			return fmt.Errorf("it is a dead letter: %s", m.Properties[message.PropertyError])
		}
	}
	return nil
}

func isWithheld(c *cell) bool { return c.withheld() != nil && !isStored(c) }

func pausedByRoot(c *cell) {
	c.must("", via(-1, ownExchange, ownTopic).bind(c, routing.BindRequest{Paused: true}))
}

// publishing is three ways: the user publishes to a paused binding of root and through an active one, and root through one of the user.
func publishing(entry string, request func(*cell, credential) error) []*way {
	const traits = stores | routes | namesExchange
	prepare := func(ofUser int) func(*cell) {
		return func(c *cell) { c.refusal = via(ofUser, ownExchange, ownTopic).bind(c, routing.BindRequest{}) }
	}
	return []*way{
		{
			entry: entry, variant: "to a paused binding", traits: withholds | routes | namesExchange | publishes, needs: publish, prepare: pausedByRoot,
			act: func(c *cell) (string, error) { return "", request(c, c.as) }, effect: isWithheld,
		},
		{entry: entry, traits: traits | publishes, needs: publish, prepare: prepare(-1), act: func(c *cell) (string, error) { return "", request(c, c.as) }},
		{entry: entry, variant: "through the user's binding", traits: traits, needs: forward, prepare: prepare(0), act: func(c *cell) (string, error) {
			if c.refusal != nil {
				return "", c.refusal
			}
			return "", request(c, root)
		}},
	}
}

// heldByRoot has the cell's message wait for a paused binding of root, which has the cell's name.
func heldByRoot(c *cell) {
	c.set("POST", "/bindings", routing.BindRequest{Definition: graph.Definition{Name: c.name, From: ownTopic(c), To: sideTopic(c)}, Paused: true}, nil)
	plain(c)
}

func routingWays() []*way {
	const source = forwards | routes
	into, outOf := via(0, sideTopic, ownTopic), via(0, ownTopic, sideTopic)
	all := []*way{
		forwarding("into the topic", stores, into),
		forwarding("out of the topic", source, outOf),
		forwardingLater("into the topic", stores, into),
		forwardingLater("out of the topic", source, outOf),
		forwardingLater("from an exchange into the topic", stores|namesExchange, via(1, sideTopic, ownExchange, ownTopic)),
		forwardingLater("out of the topic into an exchange", source|namesExchange, via(0, ownTopic, ownExchange, sideTopic)),
		route("PATCH /bindings/{binding}", moves|routes, update, heldByRoot, func(*cell) any { return fields{"paused": false} }),
		route("DELETE /bindings/{binding}?discard=true", moves|routes, update, heldByRoot, nil),
	}
	all = append(all, publishing("HTTP POST /exchanges/{exchange}/publish", (*cell).publishOverHTTP)...)
	return append(all, publishing(classicEntry(protocol.ReqPublish), (*cell).publishClassic)...)
}

// The matrix has no column for these: only a person can own a topic, and an explanation has no body to look for.
func TestOnlyTheOwnerConsentsAndOnlyAReaderHasAMessageExplained(t *testing.T) {
	t.Parallel()
	c := &cell{cluster: startCluster(t), name: "orders", column: byKey}
	user := func(add func(*cluster, string, admission.Role, []admission.Rule) (credential, error), name string, role admission.Role, rules ...admission.Rule) credential {
		as, err := add(c.cluster, name, role, rules)
		require.NoError(t, err)
		return as
	}
	topics := allow("Topic:*", "Pub", "Sub", "Update")
	owner, operator := user(withToken, "owner", admission.Developer, topics), user(withToken, "operator", admission.Operator, topics)
	c.as = user(withToken, "creator", admission.Developer, topics)
	watcher := user(withKey, "watcher", admission.Viewer, allow("Cluster:*", "Get"))
	for _, topic := range []graph.Node{ownTopic(c), sideTopic(c)} {
		c.set("POST", "/topics", fields{"name": topic, "queues": 1}, nil)
	}
	_, err := control(c.cluster)
	require.NoError(t, err)
	c.set("POST", "/applications/adopt", fields{"kind": "topic", "name": c.name, "owner": owner.user, "purpose": "The matrix of guards.", "rate": 1000}, nil)
	c.settle()
	require.NoError(t, c.broken)

	p := via(0, sideTopic, ownTopic)
	p.send(c)
	require.NoError(t, p.bind(c, routing.BindRequest{Since: "earliest"}))
	binding := "/bindings/" + p.binding(c, 0)
	for _, as := range []credential{c.as, operator, watcher, {}} {
		_, err := c.request(c.api(as), "POST", binding+"/consent", nil)
		require.Error(t, err, as.user)
	}
	c.must(c.request(c.api(c.as), "PATCH", binding, fields{"paused": false, "adopt": true}))
	require.True(t, c.lists(binding, string(routing.AwaitingConsent)))
	require.False(t, p.hasArrived(c))
	c.must(c.request(c.api(owner), "POST", binding+"/consent", nil))
	require.NoError(t, p.outcome(c))
	_, err = c.request(c.api(c.as), "PATCH", binding, fields{"filter": fields{"tags": "other"}})
	require.ErrorContains(t, err, "has agreed to the binding as it is")

	plain(c)
	question := routing.Question{Message: &c.stored.Ref}
	c.must(c.request(c.api(watcher), "POST", "/routing/explain", routing.Question{From: ownTopic(c)}))
	c.must(c.request(c.api(root), "POST", "/routing/explain", question))
	_, err = c.request(c.api(watcher), "POST", "/routing/explain", question)
	require.Error(t, err)
	require.Regexp(t, noRight, err.Error())
	require.NoError(t, c.broken)
}
