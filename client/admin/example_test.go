package admin_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/metaqtest"
)

// check is a placeholder for the application's error handling.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// Create a MetaQ topic that deduplicates messages by their unique key.
func Example() {
	srv := metaqtest.New()
	defer srv.Close()
	server := srv.Addr()

	ctx := context.Background()
	a, err := admin.Connect(ctx, server, admin.Options{})
	check(err)
	defer a.Close()
	check(a.PutTopic(ctx, "orders", admin.TopicConfig{
		ReadQueues: 8, WriteQueues: 8, Perm: admin.PermRead | admin.PermWrite, Attributes: map[string]string{"dedup": "unique-key"},
	}))
	orders, err := a.Topic(ctx, "orders")
	check(err)
	for _, b := range orders.Brokers {
		fmt.Println(b.Broker, b.WriteQueues, b.Attributes)
	}
	// Output: broker-a 8 map[dedup:unique-key]
}

// Reset a group to the beginning of a topic. The plan shows the effect, and nothing changes until the plan is applied.
func ExampleClient_PlanReset() {
	server := metaqtest.New()
	defer server.Close()
	server.CreateTopic("orders", 1)
	for range 3 {
		server.Send(metaqtest.Message{Topic: "orders"})
	}

	ctx := context.Background()
	a, err := admin.Connect(ctx, server.Addr(), admin.Options{})
	check(err)
	defer a.Close()
	for _, to := range []admin.Place{admin.Latest(), admin.Earliest()} {
		plan, err := a.PlanReset(ctx, "billing", "orders", to)
		check(err)
		fmt.Println("from", plan[0].From, "to", plan[0].To, "replays", plan[0].Replay)
		check(a.ApplyReset(ctx, "billing", plan))
	}
	// Output:
	// from -1 to 3 replays 0
	// from 3 to 0 replays 3
}

// Find messages by a key that the producer has set.
func ExampleClient_ByKey() {
	server := metaqtest.New()
	defer server.Close()
	for _, order := range []string{"order-6", "order-7"} {
		server.Send(metaqtest.Message{Topic: "orders", Keys: order + " customer-1", Body: []byte(order)})
	}

	ctx := context.Background()
	a, err := admin.Connect(ctx, server.Addr(), admin.Options{})
	check(err)
	defer a.Close()
	found, err := a.ByKey(ctx, "orders", "order-7", false, 10)
	check(err)
	for _, m := range found {
		fmt.Printf("%s\n", m.Body)
	}
	// Output: order-7
}

// List the delayed messages, and cancel one before it is due.
func ExampleClient_RecallTimer() {
	server := metaqtest.New()
	defer server.Close()
	due := time.Now().Add(time.Hour).UnixMilli()
	server.Send(metaqtest.Message{Topic: "reminders", Properties: map[string]string{"TIMER_DELIVER_MS": fmt.Sprint(due)}})

	ctx := context.Background()
	a, err := admin.Connect(ctx, server.Addr(), admin.Options{})
	check(err)
	defer a.Close()
	timers, pending, err := a.Timers(ctx, "reminders", 10)
	check(err)
	fmt.Println(pending)
	check(a.RecallTimer(ctx, timers[0]))
	_, pending, err = a.Timers(ctx, "reminders", 10)
	check(err)
	fmt.Println(pending)
	// Output:
	// 1
	// 0
}

// Each setting says where its value comes from.
func ExampleClient_Settings() {
	srv := metaqtest.New(metaqtest.Setting("max-topics", "500"))
	defer srv.Close()
	server := srv.Addr()

	ctx := context.Background()
	a, err := admin.Connect(ctx, server, admin.Options{})
	check(err)
	defer a.Close()
	list, err := a.Settings(ctx, server)
	check(err)
	for _, s := range list {
		if s.Name == "max-groups" || s.Name == "max-topics" {
			fmt.Println(s.Name, s.Value, s.Source)
		}
	}
	// Output:
	// max-groups 20000 default
	// max-topics 500 options
}

// Many messages are sent in order, without a round trip for each.
func ExampleClient_Pipeline() {
	server := metaqtest.New()
	defer server.Close()
	server.CreateTopic("orders", 1)

	ctx := context.Background()
	a, err := admin.Connect(ctx, server.Addr(), admin.Options{Timeout: time.Minute})
	check(err)
	defer a.Close()
	route, err := a.Route(ctx, "orders")
	check(err)
	pipeline := a.Pipeline()
	var pending []*admin.PendingSend
	for _, body := range []string{"created", "paid", "shipped"} {
		send, err := pipeline.Start(ctx, route.WriteQueues()[0], admin.Outgoing{Body: []byte(body)})
		check(err)
		pending = append(pending, send)
	}
	for _, send := range pending {
		sent, err := send.Wait()
		check(err)
		fmt.Println(sent[0].Offset)
	}
	// Output:
	// 0
	// 1
	// 2
}

// A topic that is deleted and made again has another ID.
func ExampleClient_TopicOn() {
	srv := metaqtest.New()
	defer srv.Close()

	ctx := context.Background()
	a, err := admin.Connect(ctx, srv.Addr(), admin.Options{})
	check(err)
	defer a.Close()
	put := func(queues int32) admin.Topic {
		check(a.PutTopic(ctx, "orders", admin.TopicConfig{ReadQueues: queues, WriteQueues: queues, Perm: admin.PermRead | admin.PermWrite}))
		orders, err := a.TopicOn(ctx, "orders", "broker-a")
		check(err)
		return orders
	}
	first, reduced := put(4), put(2)
	fmt.Println(reduced.ID == first.ID, reduced.Brokers[0].StoredQueues)
	check(a.DeleteTopic(ctx, "orders"))
	again := put(2)
	fmt.Println(again.ID == first.ID, again.Brokers[0].StoredQueues)
	// Output:
	// true 4
	// false 2
}

// GroupTopics finds each group's topics, also those that no member reads now.
func ExampleClient_GroupTopics() {
	srv := metaqtest.New()
	defer srv.Close()
	srv.CreateTopic("orders", 1)

	ctx := context.Background()
	a, err := admin.Connect(ctx, srv.Addr(), admin.Options{})
	check(err)
	defer a.Close()
	check(a.Commit(ctx, "billing", admin.Queue{Topic: "orders", Broker: "broker-a"}, 0))
	pairs, err := a.GroupTopics(ctx)
	check(err)
	fmt.Println(pairs)
	// Output: [{billing orders}]
}
