package amqp_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/routing"
)

func (r *rig) resend(binding string, want int64) {
	r.t.Helper()
	var resend deadletters.Resend
	r.do(http.MethodPost, "/dead-letters/"+letters.BindingGroup(binding)+"/resend", object{"rate": 10_000}, &resend)
	testcluster.Until(r.t, func() error {
		r.do(http.MethodGet, "/resends/"+resend.ID, nil, &resend)
		if resend.State == deadletters.ResendRunning {
			return fmt.Errorf("the resend runs: %+v", resend)
		}
		return nil
	})
	require.Equal(r.t, want, resend.Sent, resend.Problem)
}

func TestABindingThatDoesNotActKeepsTheCopiesOfEachWayToPublish(t *testing.T) {
	onServerAndCluster(t, withUsers("true"), func(t *testing.T, r *rig) {
		c := r.dialAs("root").withConfirms()
		c.exchange("orders", "fanout")
		c.exchange("front", "direct", "alternate-exchange", "orders")
		c.delayedExchange("later", "fanout")
		call[*wire.ExchangeBindOK](c, &wire.ExchangeBind{Source: "later", Destination: "orders"})
		c.declare("retry", "x-message-ttl", 1, "x-dead-letter-exchange", "orders")
		for _, queue := range []string{"open", "paused", "stopped"} {
			c.declare(queue)
		}
		c.bind("open", "orders", "")
		r.do(http.MethodPost, "/topics", object{"name": "source", "queues": 1}, nil)
		r.do(http.MethodPost, "/bindings", object{"name": "in", "from": "source", "to": "exchange:orders"}, nil)
		r.do(http.MethodPost, "/bindings", object{"name": "paused", "from": "exchange:orders", "to": "paused", "paused": true}, nil)
		r.addService("gone", "orders", "stopped")
		asGone := apiclient.Client{Address: r.nodes[0].Addr(), AccessKey: "gone", SecretKey: secret}
		require.NoError(t, asGone.Do(t.Context(), http.MethodPost, "/bindings", object{"name": "stopped", "from": "exchange:orders", "to": "stopped"}, nil))
		require.Equal(t, []string{"binding exchange:orders → stopped, stops: true"}, r.dependents("/users/gone"))
		r.do(http.MethodDelete, "/users/gone", nil, nil)

		tx := r.dialAs("root") // first, so that a transaction has to make the topics for the dead letters
		call[*wire.TxSelectOK](tx, &wire.TxSelect{})
		tx.publish("orders", "", "rolled-back")
		call[*wire.TxRollbackOK](tx, &wire.TxRollback{})
		tx.publish("orders", "", "tx1 tx2")
		call[*wire.TxCommitOK](tx, &wire.TxCommit{})
		c.confirmed("orders", "", "plain")
		c.confirmed("front", "", "alternate")
		c.confirmed("", "retry", "expired")
		tx.publishWith("later", "", "delayed", headers("x-delay", 1))
		call[*wire.TxCommitOK](tx, &wire.TxCommit{})
		r.do(http.MethodPost, "/topics/source/batch", object{"messages": []object{{"body": "forwarded"}}}, nil)
		for _, one := range r.publishInPart("withheld", object{"body": "http"})[0].Copies {
			require.Nil(t, one.Problem)
			require.Equal(t, one.Topic != "open", one.DeadLetter != nil && strings.Contains(one.Skipped, "binding "+one.Topic+" is "+one.Topic), "%+v", one)
		}

		all := strings.Fields("tx1 tx2 plain alternate expired delayed forwarded http")
		c.awaitReady("open", uint32(len(all)))
		for _, name := range []string{"paused", "stopped"} {
			r.awaitDeadLetters(letters.BindingGroup(name), len(all))
			require.Empty(t, c.drain(name))
			r.resend(name, int64(len(all)))
			require.ElementsMatch(t, all, strings.Fields(c.drain(name)))
		}
		require.ElementsMatch(t, all, strings.Fields(c.drain("open")))
	})
}

func TestAWithheldCopyKeepsItsPriorityItsKeyAndItsDelay(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0).withConfirms()
	c.exchange("orders", "direct")
	c.delayedExchange("later", "fanout")
	c.declare("ranked", "x-max-priority", 9)
	c.declare("due")
	c.bind("due", "later", "")
	r.do(http.MethodPost, "/topics", object{"name": "keyed", "queues": 16}, nil)
	for key, to := range map[string]string{"ranked": "ranked", "keyed": "keyed", "later": "exchange:later"} {
		r.do(http.MethodPost, "/bindings", object{"name": key, "from": "exchange:orders", "to": to, "key": key, "paused": true}, nil)
	}

	r.do(http.MethodPatch, "/topics/ranked", object{"writable": false}, nil) // which is a reason to pause
	for _, priority := range []uint8{3, 9, 0, 5, 7} {
		c.publishWith("orders", "ranked", fmt.Sprint(priority), property(wire.Priority, wire.Uint8Value(priority)))
	}
	r.awaitDeadLetters(letters.BindingGroup("ranked"), 5)
	r.do(http.MethodPatch, "/topics/ranked", object{"writable": true}, nil)
	r.resend("ranked", 5)
	require.Equal(t, "9 7 5 3 0", c.drain("ranked"))

	one := object{"body": "x", "tag": "keyed", "order_key": "customer-7"}
	r.publishInPart("withheld", one, one, one, one)
	r.resend("keyed", 4)
	r.do(http.MethodPost, "/topics/keyed/batch", object{"messages": []object{one}}, nil)
	var page manage.Page[struct{ Queue int }]
	r.do(http.MethodGet, "/topics/keyed/messages", nil, &page)
	require.Len(t, page.Items, 5)
	for _, m := range page.Items {
		require.Equal(t, page.Items[0], m, page.Items)
	}

	c.publishWith("orders", "later", "late", headers("x-delay", int(time.Hour.Milliseconds())))
	r.awaitDeadLetters(letters.BindingGroup("later"), 1)
	r.resend("later", 1)
	require.Empty(t, c.drain("due"))
	require.Equal(t, 1, r.servers[0].Broker().Gauges().Timers)
}

func TestAPublishIsNotConfirmedIfItsDeadLetterIsRefused(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0).withConfirms()
	c.exchange("orders", "fanout")
	c.declare("open")
	c.declare("paused")
	c.bind("open", "orders", "")
	r.do(http.MethodPost, "/bindings", object{"name": "paused", "from": "exchange:orders", "to": "paused", "paused": true}, nil)
	c.confirmed("orders", "", "kept")
	r.do(http.MethodPatch, "/topics/%25DLQ%25"+letters.BindingGroup("paused"), object{"attributes": object{"limit.size": "2"}}, nil)
	c.publish("orders", "", "refused")
	require.Contains(t, c.refused(wire.PreconditionFailed, nil).Text, "limit.size")
	for _, one := range r.publishInPart("partly-stored", object{"body": "refused"})[0].Copies {
		require.Equal(t, one.Topic == "paused", one.Problem != nil)
		require.Empty(t, one.Skipped)
	}
}

// publishInPart publishes to the exchange orders by HTTP, and returns the items of the error.
func (r *rig) publishInPart(code string, messages ...object) (items []routing.Published) {
	r.t.Helper()
	err := r.try(http.MethodPost, "/exchanges/orders/publish", object{"messages": messages}, nil)
	require.True(r.t, problem.DecodeItems(err, &items), err)
	p, _ := errors.AsType[*problem.Problem](err)
	require.Equal(r.t, code, p.Code)
	return items
}
