package amqp_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

const secret = "a-secret-that-only-these-tests-know"

type object = map[string]any

// onServerAndCluster runs a test on a single server, and on a cluster.
func onServerAndCluster(t *testing.T, settings map[string]string, test func(*testing.T, *rig)) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			own := map[string]string{}
			if size > 1 {
				own["shards"] = "3"
			}
			maps.Copy(own, settings)
			r := newRig(t, size, own)
			testcluster.Until(t, func() error {
				if own["initial-user"] != "" && slices.ContainsFunc(r.servers, func(s *server.Server) bool { return !s.Broker().Secured() }) {
					return errors.New("a node lacks the initial user")
				}
				return nil
			})
			test(t, r)
		})
	}
}

func withUsers(mode string) map[string]string {
	return map[string]string{"initial-user": `{"username":"root","password":"` + secret + `"}`, "require-authentication": mode}
}

// try makes a request as the administrator, if the server has one.
func (r *rig) try(method, path string, in, out any) error {
	c := apiclient.Client{Address: r.nodes[0].Addr()}
	if r.settings[0]["initial-user"] != "" {
		c.AccessKey, c.SecretKey = "root", secret
	}
	return c.Do(r.t.Context(), method, path, in, out)
}

func (r *rig) do(method, path string, in, out any) {
	r.t.Helper()
	require.NoError(r.t, r.try(method, path, in, out))
}

// addService adds a user who may use the topics, groups and exchanges that match some patterns.
func (r *rig) addService(name string, patterns ...string) {
	var rules []admission.Rule
	for _, pattern := range patterns {
		for _, kind := range []string{"Topic:", "Group:", "Exchange:"} {
			rules = append(rules, admission.Rule{Resource: kind + pattern, Actions: []string{"Pub", "Sub"}, Decision: "Allow"})
		}
	}
	r.do(http.MethodPost, "/services", object{"name": name, "secret": secret, "rules": rules}, nil)
}

// dialAs connects to the last node, which is not the one that takes the API's requests.
func (r *rig) dialAs(user string) conn {
	return r.dialWith(len(r.nodes)-1, amqptest.Options{User: user, Secret: secret})
}

func (r *rig) dependents(path string) (list []string) {
	var page manage.Page[queues.Dependent]
	r.do(http.MethodGet, path+"/dependents", nil, &page)
	for _, d := range page.Items {
		list = append(list, fmt.Sprintf("%s %s → %s, stops: %t", d.Kind, d.From, d.To, d.Stops))
	}
	return list
}

// confirmed publishes a mandatory message for each word on a channel with confirms, and requires that each is accepted.
func (c conn) confirmed(exchange, key, bodies string) {
	c.t.Helper()
	for body := range strings.FieldsSeq(bodies) {
		require.NoError(c.t, c.Publish(1, &wire.BasicPublish{Exchange: exchange, RoutingKey: key, Mandatory: true}, wire.Properties{}, []byte(body)))
		answer, err := c.Next(1, wire.IDBasicAck, wire.IDBasicNack, wire.IDBasicReturn)
		require.NoError(c.t, err)
		require.Equal(c.t, wire.IDBasicAck, answer.Method.ID())
	}
}

func (c conn) withConfirms() conn {
	call[*wire.ConfirmSelectOK](c, &wire.ConfirmSelect{})
	return c
}

func (r *rig) awaitDeadLetters(group string, n int) {
	r.t.Helper()
	testcluster.Until(r.t, func() error {
		var page manage.Page[object]
		if err := r.try(http.MethodGet, "/topics/"+strings.ReplaceAll(message.DLQTopic(group), "%", "%25")+"/messages", nil, &page); err != nil {
			return err
		}
		if len(page.Items) != n {
			return fmt.Errorf("%s has %d dead letters, not %d", group, len(page.Items), n)
		}
		return nil
	})
}

func TestWhatAClientHasDeclaredOutlivesItsUser(t *testing.T) {
	onServerAndCluster(t, withUsers("true"), func(t *testing.T, r *rig) {
		r.addService("shop", "orders")
		withdrawals := map[string]func(user string){
			"removed":  func(user string) { r.do(http.MethodDelete, "/users/"+user, nil, nil) },
			"disabled": func(user string) { r.do(http.MethodPatch, "/users/"+user, object{"disabled": true}, nil) },
			"ruleless": func(user string) { r.do(http.MethodDelete, "/users/"+user+"/rules", nil, nil) },
		}
		for user, withdraw := range withdrawals {
			r.addService(user, user+"-*", "orders")
			c := r.dialAs(user)
			c.exchange("orders", "fanout")
			c.exchange(user+"-inner", "fanout")
			c.exchange(user+"-dead", "fanout")
			c.declare(user + "-work")
			c.declare(user+"-second", "x-message-ttl", 1, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", user+"-work")
			c.declare(user+"-first", "x-message-ttl", 1, "x-dead-letter-exchange", user+"-dead")
			call[*wire.ExchangeBindOK](c, &wire.ExchangeBind{Source: "orders", Destination: user + "-inner"})
			c.bind(user+"-first", user+"-inner", "")
			c.bind(user+"-second", user+"-dead", "")
			c.close()
			listed := r.dependents("/users/" + user)
			require.Len(t, listed, 5)
			require.Contains(t, listed, fmt.Sprintf("dead-letter-exchange %s-first → exchange:%[1]s-dead, stops: false", user))
			require.NotContains(t, fmt.Sprint(listed), "stops: true")
			withdraw(user)
		}
		r.dialAs("shop").withConfirms().confirmed("orders", "", "a b")
		r.do(http.MethodPost, "/exchanges/orders/publish", object{"messages": []object{{"body": "c"}}}, nil)
		root := r.dialAs("root")
		for user := range withdrawals {
			root.awaitReady(user+"-work", 3)
			require.ElementsMatch(t, []string{"a", "b", "c"}, strings.Fields(root.drain(user+"-work")))
		}
		var bindings manage.Page[routing.Binding]
		r.do(http.MethodGet, "/bindings", nil, &bindings)
		for _, b := range bindings.Items {
			require.Equal(t, routing.Active, b.State)
		}

		// The queue has kept the right, and has passed it to nobody.
		c := r.dialAs("ruleless")
		c.refused(wire.AccessRefused, &wire.BasicGet{Queue: "ruleless-work"})
		c.refused(wire.AccessRefused, &wire.QueueBind{Queue: "ruleless-work", Exchange: "orders"})
		shop := r.dialAs("shop")
		shop.publish("", "removed-work", "x")
		shop.refused(wire.AccessRefused, nil)
	})
}

func TestRequiringKeysKeepsWhatClientsHaveDeclaredAndNamesWhatItStops(t *testing.T) {
	onServerAndCluster(t, withUsers("observe"), func(t *testing.T, r *rig) {
		c := r.dial(0)
		c.exchange("orders", "fanout")
		c.declare("billing")
		c.declare("retry", "x-message-ttl", 1, "x-dead-letter-exchange", "orders")
		c.bind("billing", "orders", "")
		c.close()

		r.do(http.MethodPost, "/topics", object{"name": "audit", "queues": 1}, nil)
		row := graph.Row{Definition: graph.Definition{Name: "old", From: "exchange:orders", To: "audit"}, ID: 2}
		audit, _ := r.servers[0].Broker().CatalogTopic("audit")
		row.ToID = audit.ID
		r.store(graph.Bindings.Put("old", row)) // as made before there were users
		require.Equal(t, []string{
			"binding exchange:orders → audit, stops: true", "binding exchange:orders → billing, stops: false", "dead-letter-exchange retry → exchange:orders, stops: false",
		}, r.dependents("/access"))
		r.addService("shop", "orders", "retry")
		r.dialAs("shop").withConfirms().confirmed("orders", "", "before")
		var denials manage.Denials
		r.do(http.MethodGet, "/access/denials", nil, &denials)
		named := 0
		for _, d := range denials.Items {
			if d.Protocol == admission.Binding {
				named++
				require.Equal(t, "old", d.Binding)
				require.Contains(t, d.Reason, "metaq route update old --adopt")
				require.NotContains(t, d.Address, "invalid")
			}
		}
		require.Positive(t, named)

		r.do(http.MethodPatch, "/bindings/old", object{"adopt": true}, nil)
		require.NotContains(t, fmt.Sprint(r.dependents("/access")), "stops: true")
		r.do(http.MethodPut, "/access/mode", object{"mode": "true", "force": true}, nil) // the anonymous client has left only a moment ago
		shop := r.dialAs("shop").withConfirms()
		shop.confirmed("orders", "", "after")
		shop.confirmed("", "retry", "retried")
		root := r.dialAs("root")
		root.awaitReady("billing", 3)
		require.Equal(t, "before after retried", root.drain("billing"))
	})
}

// store writes records as an earlier release has left them, and returns when all nodes have them.
func (r *rig) store(changes ...records.Change) {
	var at message.Position
	testcluster.Until(r.t, func() (err error) {
		for _, s := range r.servers {
			if err = s.Broker().Records.WriteSynced(r.t.Context(), changes...); err == nil {
				at = s.Broker().Shard().Applied()
				return nil
			}
		}
		return err
	})
	for _, s := range r.servers {
		require.NoError(r.t, s.Broker().AwaitApplied(r.t.Context(), at))
	}
}

func TestTheDefaultExchangeLeadsNoDeadLetterToAForbiddenQueue(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, withUsers("true"))
	root := r.dialAs("root").withConfirms()
	root.declare("payments")
	r.addService("shop-1", "shop-*")
	r.addService("shop-2", "shop-*")
	c := r.dialAs("shop-1").withConfirms()
	c.refused(wire.AccessRefused, &wire.QueueDeclare{Queue: "shop-keyed", Arguments: fields("x-dead-letter-exchange", "", "x-dead-letter-routing-key", "payments")})

	// Without a key, each message names its destination.
	c.withConfirms().exchange("shop-in", "fanout")
	c.declare("shop-work")
	open := []any{"x-message-ttl", 1, "x-dead-letter-exchange", ""}
	c.declare("shop-open", open...)
	c.bind("shop-open", "shop-in", "")
	c.confirmed("shop-in", "payments", "forged")
	c.confirmed("shop-in", "shop-work", "a")
	r.awaitDeadLetters("shop-open", 1)
	root.awaitReady("shop-work", 1)
	require.Contains(t, r.dependents("/users/shop-1"), "dead-letter-exchange shop-open → exchange:amq.default, stops: true")
	r.do(http.MethodDelete, "/users/shop-1", nil, nil)
	c = r.dialAs("shop-2").withConfirms()
	c.confirmed("shop-in", "shop-work", "kept")
	r.awaitDeadLetters("shop-open", 2)
	c.declare("shop-open", open...)
	c.confirmed("shop-in", "payments", "forged")
	c.confirmed("shop-in", "shop-work", "b")
	r.awaitDeadLetters("shop-open", 3)
	root.awaitReady("shop-work", 2)
	require.Equal(t, "a b", root.drain("shop-work"))
	require.Empty(t, root.drain("payments"))
}

// Release 1.0 has checked a dead-letter routing key only for each message.
func TestTheDeadLetterKeysOfOlderQueuesAreCheckedOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, withUsers("true"))
	root := r.dialAs("root").withConfirms()
	root.declare("payments")
	rows := records.Table[queues.Queue]("queues")
	for _, user := range []string{"rightful", "gone", "forbidden"} {
		r.addService(user, user, "payments")
		r.dialAs(user).declare(user, "x-message-ttl", 1, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "payments")
	}
	r.do(http.MethodDelete, "/users/gone", nil, nil)
	r.do(http.MethodDelete, "/users/forbidden/rules", nil, nil)
	for _, name := range rows.Keys(r.servers[0].Broker().Records) {
		row, _ := rows.Get(r.servers[0].Broker().Records, name)
		row.Value.DeadLetterGrant = nil
		r.store(rows.Put(name, row.Value))
	}
	testcluster.Until(t, func() error {
		for row := range rows.Ascend(r.servers[0].Broker().Records, "") {
			if row.Key != "payments" && row.Value.DeadLetterGrant == nil {
				return fmt.Errorf("queue %s is not reviewed", row.Key)
			}
		}
		return nil
	})
	r.do(http.MethodDelete, "/users/rightful/rules", nil, nil)
	r.do(http.MethodDelete, "/users/forbidden", nil, nil)
	for _, user := range []string{"rightful", "gone", "forbidden"} {
		root.confirmed("", user, user)
	}
	r.awaitDeadLetters("forbidden", 1)
	root.awaitReady("payments", 2)
	require.ElementsMatch(t, []string{"rightful", "gone"}, strings.Fields(root.drain("payments")))

	root.declare("forbidden", "x-message-ttl", 1, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "payments")
	root.confirmed("", "forbidden", "renewed")
	root.awaitReady("payments", 1)
}

func TestABindingThatWouldStopKeepsAuthenticationFromBeingRequired(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.exchange("orders", "fanout")
	c.declare("billing")
	c.bind("billing", "orders", "")
	c.close()
	require.Equal(t, []string{"binding exchange:orders → billing, stops: false"}, r.dependents("/access"))
	change := object{"mode": "true", "dry_run": true}
	r.do(http.MethodPut, "/access/mode", change, nil)
	r.do(http.MethodPost, "/bindings", object{"name": "by-hand", "from": "exchange:orders", "to": "billing"}, nil)
	require.ErrorContains(t, r.try(http.MethodPut, "/access/mode", change, nil), "(1 in all): binding by-hand")
	change["force"] = true
	r.do(http.MethodPut, "/access/mode", change, nil)
}
