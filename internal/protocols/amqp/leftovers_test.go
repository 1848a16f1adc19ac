package amqp_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/message"
)

// holdings names the topics, groups, offsets, queues and bindings that the shards' leaders have.
func (r *rig) holdings() (list []string) {
	for _, s := range r.servers {
		for _, shard := range s.Shards() {
			b, release := s.Borrow(shard)
			if b != nil && b.Leader().Here {
				a := b.Admin(broker.ServerCaller())
				list = slices.Concat(list, a.TopicNames(), a.GroupNames())
				for _, c := range b.Registry.Capacities() {
					list = append(list, fmt.Sprint(shard, " ", c.Name, " ", c.Used))
				}
			}
			release()
		}
	}
	var declared manage.Page[queues.Summary]
	var bindings manage.Page[routing.Binding]
	r.do(http.MethodGet, "/queues", nil, &declared)
	r.do(http.MethodGet, "/bindings", nil, &bindings)
	list = append(list, fmt.Sprint(declared.Total, " queues"), fmt.Sprint(bindings.Total, " bindings"))
	slices.Sort(list)
	return slices.Compact(list)
}

func (r *rig) awaitHoldings(want []string) {
	r.t.Helper()
	testcluster.Until(r.t, func() error {
		if now := r.holdings(); !slices.Equal(now, want) {
			return fmt.Errorf("the server has %q, and has had %q", now, want)
		}
		return nil
	})
}

func TestADeletedQueueLeavesNothingBehind(t *testing.T) {
	onServerAndCluster(t, map[string]string{"max-topics": "20"}, func(t *testing.T, r *rig) {
		r.dial(0).exchange("events", "fanout")
		before := r.holdings()
		use := func(c conn, declaration *wire.QueueDeclare) string {
			name := call[*wire.QueueDeclareOK](c, declaration).Queue
			c.bind(name, "events", "")
			c.consume(name, 0)
			c.publish("", name, "x")
			d, _ := c.expect("x")
			c.send(&wire.BasicAck{DeliveryTag: d.DeliveryTag})
			return name
		}
		ends := []func(conn){
			func(c conn) { use(c, &wire.QueueDeclare{Exclusive: true}) },
			func(c conn) { use(c, &wire.QueueDeclare{AutoDelete: true}) },
			func(c conn) { c.declare("", "x-expires", 1000) },
			func(c conn) {
				call[*wire.QueueDeleteOK](c, &wire.QueueDelete{Queue: use(c, &wire.QueueDeclare{Durable: true})})
			},
			func(c conn) { r.do(http.MethodDelete, "/queues/"+use(c, &wire.QueueDeclare{Durable: true}), nil, nil) },
			func(c conn) { r.do(http.MethodDelete, "/topics/"+use(c, &wire.QueueDeclare{Durable: true}), nil, nil) },
			func(c conn) {
				call[*wire.BasicConsumeOK](c, &wire.BasicConsume{Queue: "amq.rabbitmq.reply-to", NoAck: true})
			},
		}
		for round := range 3 { // more queues than max-topics
			for _, end := range ends {
				c := r.dial(round % len(r.nodes))
				end(c)
				c.close()
			}
			r.awaitHoldings(before)
		}
	})
}

func TestTheEmptyTopicsOfDeletedGroupsGoAfterAStart(t *testing.T) {
	onServerAndCluster(t, nil, func(t *testing.T, r *rig) {
		create := func(path, name string) { r.do(http.MethodPost, path, object{"name": name}, nil) }
		ensure := func(topic string) {
			require.NoError(t, r.nodes.AtLeader(r.servers[0].Shards()[0], func(ctx context.Context, l testcluster.Leader) error {
				return l.Registry.EnsureQueueEverywhere(ctx, topic)
			}))
		}
		last := r.servers[0].Shards()[len(r.servers[0].Shards())-1]
		create("/topics", "orders")
		create("/groups", "living")
		for _, group := range []string{"leaked", "full", "bound"} { // release 1.0 has deleted a queue's group like this
			create("/groups", group)
			ensure(message.DLQTopic(group))
			r.do(http.MethodDelete, "/groups/"+group, nil, nil)
		}
		ensure(message.PopRetryTopic("living", "orders"))
		ensure(message.PopRetryTopicV2("living", "orders"))
		r.do(http.MethodPost, "/bindings", object{"from": message.DLQTopic("bound"), "to": "orders"}, nil)
		r.do(http.MethodPost, "/topics/%25DLQ%25full/batch", object{"messages": []object{{"body": "x", "shard": last}}}, nil)

		for _, n := range r.nodes {
			n.Stop()
		}
		for i := range r.nodes {
			r.start(i)
		}
		for i, n := range r.nodes {
			r.servers[i] = n.WaitOpen()
		}
		want := []string{"%DLQ%bound", "%DLQ%full", "%RETRY%living", "%RETRY%living+orders", "%RETRY%living_orders"}
		testcluster.Until(t, func() error {
			left := slices.DeleteFunc(r.servers[0].Broker().Admin(broker.ServerCaller()).TopicNames(), func(name string) bool { return name[0] != '%' })
			slices.Sort(left)
			if !slices.Equal(left, want) {
				return fmt.Errorf("the topics %q are left", left)
			}
			return nil
		})
	})
}
