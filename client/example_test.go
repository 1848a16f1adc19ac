package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"slices"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/metaqtest"
)

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// demo is client.New("localhost:9876") with a server of its own, in memory.
func demo(opts ...client.Option) (c *client.Client, end func()) {
	srv := metaqtest.New()
	c, err := client.New(srv.Addr(), append(opts, client.WithTimeout(time.Minute))...) // a busy machine may need more than the default
	check(err)
	return c, func() {
		check(c.Close())
		srv.Close()
	}
}

// A shop tells others of its orders.
func Example() {
	srv := metaqtest.New()
	defer srv.Close()
	server := srv.Addr() // in a program: "localhost:9876"

	c, err := client.New(server)
	if err != nil {
		log.Panic(err)
	}
	defer c.Close()

	p, err := c.Producer()
	if err != nil {
		log.Panic(err)
	}
	_, err = p.Send(context.Background(), &client.Message{Topic: "orders", Body: []byte("a book"), Tag: "paid", Keys: []string{"order-7"}})
	if err != nil {
		log.Panic(err) // nobody has the message, unless the error matches client.ErrUncertain
	}

	done := make(chan bool)
	_, err = c.Consumer("billing", func(ctx context.Context, d *client.Delivery) error {
		fmt.Printf("%s: %s\n", d.Keys()[0], d.Body)
		done <- true
		return nil // done: it does not come again
	}, client.Subscribe("orders", "paid || refunded"), client.FromFirst())
	if err != nil {
		log.Panic(err)
	}
	<-done
	// Output: order-7: a book
}

// Many messages are under way at a time, and travel together.
func ExampleProducer_SendAsync() {
	c, end := demo()
	defer end()
	p, err := c.Producer(client.Linger(time.Millisecond, 64<<10))
	check(err)

	for i := range 1000 {
		p.SendAsync(context.Background(), &client.Message{Topic: "readings", Body: fmt.Append(nil, i)}, func(_ client.Sent, err error) {
			check(err)
		})
	}
	check(p.Flush(context.Background()))
	fmt.Println(c.Stats().Sent)
	// Output: 1000
}

// The server stores all messages of a batch, or none.
func ExampleProducer_SendBatch() {
	c, end := demo()
	defer end()
	p, err := c.Producer()
	check(err)
	sent, err := p.SendBatch(context.Background(), []*client.Message{
		{Topic: "bookings", Body: []byte("flight")},
		{Topic: "bookings", Body: []byte("hotel")},
	})
	check(err)
	fmt.Println(sent[0].Queue == sent[1].Queue, sent[1].Offset-sent[0].Offset)
	// Output: true 1
}

// Others hear of a payment if its transaction succeeds, and only then.
func ExampleProducer_SendInTransaction() {
	c, end := demo()
	defer end()
	p, err := c.Producer(client.ProducerGroup("bank"), client.CheckTransactions(func(_ context.Context, half *client.Delivery) client.Decision {
		// The process that has sent the message is gone. Look into the database: is there a payment with half.ID()?
		return client.Rollback
	}))
	check(err)
	pay := func(cents int) {
		_, err := p.SendInTransaction(context.Background(), &client.Message{Topic: "payments", Body: fmt.Append(nil, cents)},
			func(_ context.Context, id string) error {
				if cents > 100 {
					return errors.New("not so much")
				}
				return nil // the payment is in the database, with id
			})
		fmt.Println(cents, err)
	}
	pay(500)
	pay(50)

	got := make(chan string)
	_, err = c.Consumer("ledger", func(_ context.Context, d *client.Delivery) error {
		got <- string(d.Body)
		return nil
	}, client.Subscribe("payments", ""), client.FromFirst())
	check(err)
	fmt.Println("paid:", <-got)
	// Output:
	// 500 not so much
	// 50 <nil>
	// paid: 50
}

// A reminder is taken back, because it is not needed any more.
func ExampleProducer_Recall() {
	c, end := demo()
	defer end()
	p, err := c.Producer()
	check(err)
	sent, err := p.Send(context.Background(), &client.Message{Topic: "reminders", Body: []byte("order 7 is not paid"), Delay: 30 * time.Minute})
	check(err)
	fmt.Println(p.Recall(context.Background(), sent.Handle))
	// Output: <nil>
}

// A consumer answers questions.
func ExampleProducer_Request() {
	c, end := demo()
	defer end()
	p, err := c.Producer()
	check(err)
	_, err = c.Consumer("prices", func(ctx context.Context, d *client.Delivery) error {
		return p.Reply(ctx, d, &client.Message{Body: []byte("12.90")})
	}, client.Subscribe("questions", ""), client.FromFirst())
	check(err)

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	answer, err := p.Request(ctx, &client.Message{Topic: "questions", Body: []byte("a book")})
	check(err)
	fmt.Printf("%s\n", answer.Body)
	// Output: 12.90
}

// What belongs together has the same key, and comes in order.
func ExampleOrdered() {
	c, end := demo()
	defer end()
	p, err := c.Producer()
	check(err)
	for _, step := range []string{"opened", "paid", "sent", "closed"} {
		for _, order := range []string{"6", "7"} {
			_, err := p.Send(context.Background(), &client.Message{Topic: "steps", Body: []byte(step), OrderKey: order})
			check(err)
		}
	}

	order7 := make(chan string)
	_, err = c.Consumer("history", func(_ context.Context, d *client.Delivery) error {
		if d.OrderKey() == "7" {
			order7 <- string(d.Body)
		}
		return nil
	}, client.Subscribe("steps", ""), client.Ordered(), client.FromFirst())
	check(err)
	fmt.Println(<-order7, <-order7, <-order7, <-order7)
	// Output: opened paid sent closed
}

// The bank does not answer; a second later it does. Any other error has the message come again as well, later each time.
func ExampleLater() {
	c, end := demo()
	defer end()
	put(c, "orders", "7")
	done := make(chan bool)
	_, err := c.Consumer("billing", func(_ context.Context, d *client.Delivery) error {
		if d.Attempt == 1 {
			return client.Later(time.Second)
		}
		fmt.Println("attempt", d.Attempt)
		done <- true
		return nil
	}, client.Subscribe("orders", ""), client.FromFirst())
	check(err)
	<-done
	// Output: attempt 2
}

// In an ordered queue nothing passes a message that cannot be handled yet.
func ExampleSuspend() {
	c, end := demo()
	defer end()
	put(c, "steps", "first", "second")
	handled := make(chan string)
	_, err := c.Consumer("history", func(_ context.Context, d *client.Delivery) error {
		if d.Attempt < 3 {
			return client.Suspend(10 * time.Millisecond)
		}
		handled <- string(d.Body)
		return nil
	}, client.Subscribe("steps", ""), client.Ordered(), client.FromFirst())
	check(err)
	fmt.Println(<-handled, <-handled)
	// Output: first second
}

// What nobody can read is not tried again. It waits in a topic of its own, with the reason.
func ExampleDeadLetter() {
	c, end := demo()
	defer end()
	put(c, "orders", "{")
	_, err := c.Consumer("billing", func(_ context.Context, d *client.Delivery) error {
		return client.DeadLetter(errors.New("this is no JSON"))
	}, client.Subscribe("orders", ""), client.FromFirst())
	check(err)

	dead := make(chan *client.Delivery)
	_, err = c.Consumer("undertaker", func(_ context.Context, d *client.Delivery) error {
		dead <- d
		return nil
	}, client.Subscribe("%DLQ%billing", ""), client.FromFirst())
	check(err)
	d := <-dead
	fmt.Printf("%s of %s: %s\n", d.Body, d.Property("RETRY_TOPIC"), d.Property("DLQ_REASON"))
	// Output: { of orders: GIVEN_UP
}

// The servers send what meets a condition, and nothing else.
func ExampleSubscribeSQL() {
	c, end := demo()
	defer end()
	p, err := c.Producer()
	check(err)
	for _, price := range []string{"5", "50", "500"} {
		_, err := p.Send(context.Background(), &client.Message{Topic: "offers", Body: []byte(price), Properties: map[string]string{"price": price}})
		check(err)
	}
	got := make(chan string)
	_, err = c.Consumer("thrifty", func(_ context.Context, d *client.Delivery) error {
		got <- string(d.Body)
		return nil
	}, client.SubscribeSQL("offers", "price BETWEEN 10 AND 100"), client.FromFirst())
	check(err)
	fmt.Println(<-got)
	// Output: 50
}

// Each member of the group gets every message.
func ExampleBroadcast() {
	srv := metaqtest.New()
	defer srv.Close()
	server := srv.Addr()
	told := make(chan string)
	for _, name := range []string{"one", "two"} {
		c, err := client.New(server, client.WithName(name))
		check(err)
		defer c.Close()
		if name == "one" {
			put(c, "prices", "a book costs 13.90 now")
		}
		_, err = c.Consumer("caches", func(_ context.Context, d *client.Delivery) error {
			told <- name
			return nil
		}, client.Subscribe("prices", ""), client.Broadcast(), client.FromFirst())
		check(err)
	}
	names := []string{<-told, <-told}
	slices.Sort(names)
	fmt.Println(names)
	// Output: [one two]
}

// A loop that asks for messages when it has time for them.
func ExamplePuller() {
	c, end := demo()
	defer end()
	put(c, "rows", "1", "2", "3", "4", "5")
	p, err := c.Puller("warehouse", client.Subscribe("rows", ""), client.FromFirst(), client.ManualCommit())
	check(err)
	ctx := context.Background()
	for n := 0; n < 5; {
		rows, err := p.Poll(ctx, 100)
		check(err)
		n += len(rows) // write them to where they belong
		check(p.Commit(ctx))
	}
	lag, err := p.Lag(ctx)
	check(err)
	left := int64(0)
	for _, n := range lag {
		left += n
	}
	fmt.Println(left, "left")
	// Output: 0 left
}

// A puller may read certain queues, from any place on, whoever else does.
func ExampleReuseMemory() {
	c, end := demo()
	defer end()
	put(c, "rows", "a", "b", "c")
	p, err := c.Puller("counter", client.Subscribe("rows", ""), client.FromFirst(), client.ReuseMemory())
	check(err)
	var kept []string
	for len(kept) < 3 {
		rows, err := p.Poll(context.Background(), 1000)
		check(err)
		for _, d := range rows {
			kept = append(kept, string(d.Body)) // a copy, because the next Poll reuses d and its body
		}
	}
	slices.Sort(kept)
	fmt.Println(kept)
	// Output: [a b c]
}

func ExamplePuller_Assign() {
	c, end := demo()
	defer end()
	put(c, "rows", "a", "b", "c")
	p, err := c.Puller("auditor")
	check(err)
	ctx := context.Background()
	queues, err := p.Queues(ctx, "rows")
	check(err)
	check(p.Assign(ctx, queues...))
	for _, q := range queues {
		check(p.Seek(q, 0))
	}
	seen := ""
	for len(seen) < 3 {
		rows, err := p.Poll(ctx, 10)
		check(err)
		for _, d := range rows {
			seen += string(d.Body)
		}
	}
	fmt.Println(len(seen))
	// Output: 3
}

// A body of any size: it is kept apart, and the consumer does not notice.
func ExampleLargeBodies() {
	c, end := demo()
	defer end()
	p, err := c.Producer(client.LargeBodies(1<<20), client.Compress(client.NoCompression, 0))
	check(err)
	_, err = p.Send(context.Background(), &client.Message{Topic: "films", Body: bytes.Repeat([]byte("film"), 5<<18)})
	check(err)
	got := make(chan int)
	_, err = c.Consumer("viewers", func(_ context.Context, d *client.Delivery) error {
		got <- len(d.Body) >> 20
		return nil
	}, client.Subscribe("films", ""), client.FromFirst())
	check(err)
	fmt.Println(<-got, "MiB")
	// Output: 5 MiB
}

// Topics, groups, offsets and messages can be looked at and changed.
func ExampleClient_Admin() {
	c, end := demo()
	defer end()
	ctx := context.Background()
	a, err := c.Admin(ctx)
	check(err)
	check(a.PutTopic(ctx, "orders", admin.TopicConfig{ReadQueues: 16, WriteQueues: 16, Perm: admin.PermRead | admin.PermWrite}))
	topic, err := a.Topic(ctx, "orders")
	check(err)
	fmt.Println(topic.Name, topic.Brokers[0].WriteQueues)
	// Output: orders 16
}

// put sends messages to one queue of a topic, in order.
func put(c *client.Client, topic string, bodies ...string) {
	p, err := c.Producer(client.ProducerGroup("examples"))
	check(err)
	for _, body := range bodies {
		_, err := p.Send(context.Background(), &client.Message{Topic: topic, Body: []byte(body), OrderKey: topic})
		check(err)
	}
}

// spy is told of everything that a client sends and handles.
type spy struct{}

func (spy) Sending(_ context.Context, _ string, m *client.Message, set func(name, value string)) func(client.Sent, error) {
	set("tenant", "acme") // travels with the message
	return func(client.Sent, error) { fmt.Println("sent to", m.Topic) }
}

func (spy) Handling(ctx context.Context, group string, d *client.Delivery) (context.Context, func(error)) {
	fmt.Println(group, "handles a message of", d.Property("tenant"))
	return ctx, nil
}

// Observers measure, trace, and give messages what all of them need.
func ExampleObserver() {
	c, end := demo(client.WithObserver(spy{}))
	defer end()
	put(c, "orders", "7")
	done := make(chan bool)
	_, err := c.Consumer("billing", func(context.Context, *client.Delivery) error {
		done <- true
		return nil
	}, client.Subscribe("orders", ""), client.FromFirst())
	check(err)
	<-done
	// Output:
	// sent to orders
	// billing handles a message of acme
}

// Each message is received, worked on for as long as it takes, and acknowledged. What fails comes again after a while.
func ExampleReceiver() {
	ctx := context.Background()
	c, end := demo()
	defer end()
	put(c, "pictures", "cat.png")

	r, err := c.Receiver("shrinkers", client.Subscribe("pictures", ""), client.Invisible(30*time.Second), client.Renew(10*time.Minute))
	check(err)
	shrink := func(d *client.Delivery) error {
		fmt.Printf("%s, attempt %d\n", d.Body, d.Attempt)
		if d.Attempt == 1 {
			return fmt.Errorf("the disk is full")
		}
		return nil
	}
	for done := 0; done < 1; {
		ds, err := r.Receive(ctx, 10)
		check(err)
		for _, d := range ds {
			if shrink(d) != nil {
				err = r.Later(ctx, d, 100*time.Millisecond)
			} else if err = r.Ack(ctx, d); err == nil {
				done++
			}
			check(err)
		}
	}
	// Output:
	// cat.png, attempt 1
	// cat.png, attempt 2
}

// The answer is lost, so the producer cannot know that the server has the message.
func ExampleProducer_Send_uncertain() {
	srv := metaqtest.New()
	defer srv.Close()
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Reset: true})
	c, err := client.New(srv.Addr())
	check(err)
	defer c.Close()
	p, err := c.Producer(client.Retries(0))
	check(err)
	_, err = p.Send(context.Background(), &client.Message{Topic: "orders", Body: []byte("7")})
	fmt.Println(errors.Is(err, client.ErrUncertain), errors.Is(err, client.ErrUnavailable))
	// Output: true true
}

// A service checks its connection when it starts, and has half a minute to end.
func ExampleClient_Shutdown() {
	c, end := demo()
	defer end()
	check(c.Ping(context.Background()))
	p, err := c.Producer(client.Linger(time.Minute, 1<<20))
	check(err)
	p.SendAsync(context.Background(), &client.Message{Topic: "orders", Body: []byte("7")}, nil)

	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	fmt.Println(c.Shutdown(ctx), c.Stats().Sent)
	// Output: <nil> 1
}

// The handler gets an order, and not bytes.
func ExampleTyped() {
	c, end := demo()
	defer end()
	put(c, "orders", `{"Item": "book", "Cents": 1290}`)
	type order struct {
		Item  string
		Cents int
	}
	billed := make(chan order)
	bill := func(_ context.Context, _ *client.Delivery, o order) error {
		billed <- o
		return nil
	}
	_, err := c.Consumer("billing", client.Typed(json.Unmarshal, bill), client.Subscribe("orders", ""), client.FromFirst())
	check(err)
	fmt.Println(<-billed)
	// Output: {book 1290}
}

// The first middleware is the outermost.
func ExampleChain() {
	step := func(name string) client.Middleware {
		return func(next client.Handler) client.Handler {
			return func(ctx context.Context, d *client.Delivery) error {
				fmt.Println("begin", name)
				defer fmt.Println("end", name)
				return next(ctx, d)
			}
		}
	}
	handle := client.Chain(func(context.Context, *client.Delivery) error { return errors.New("sold out") }, step("span"), step("transaction"))
	fmt.Println(handle(context.Background(), &client.Delivery{})) // as a Consumer does
	// Output:
	// begin span
	// begin transaction
	// end transaction
	// end span
	// sold out
}

// Rows are written three at a time.
func ExampleClient_BatchConsumer() {
	c, end := demo()
	defer end()
	put(c, "rows", "1", "2", "3", "4", "5", "6")
	written := make(chan int)
	_, err := c.BatchConsumer("warehouse", func(_ context.Context, rows []*client.Delivery) error {
		written <- len(rows)
		return nil // or client.BatchError{rows[1]: err}, to have only that one again
	}, client.Subscribe("rows", ""), client.FromFirst(), client.BatchSize(3, time.Second), client.BufferTotal(32<<20))
	check(err)
	fmt.Println(<-written, <-written)
	// Output: 3 3
}

// When the cause is mended, dead letters go back to their group.
func ExampleProducer_Resend() {
	c, end := demo()
	defer end()
	put(c, "orders", "7")
	var mended atomic.Bool
	billed := make(chan string)
	_, err := c.Consumer("billing", func(_ context.Context, d *client.Delivery) error {
		if !mended.Swap(true) {
			return client.DeadLetter(errors.New("no such customer"))
		}
		billed <- string(d.Body)
		return nil
	}, client.Subscribe("orders", ""), client.FromFirst())
	check(err)

	p, err := c.Producer()
	check(err)
	_, err = c.Consumer("second-chance", p.Resend, client.Subscribe("%DLQ%billing", ""), client.FromFirst())
	check(err)
	fmt.Println(<-billed)
	// Output: 7
}

func ExampleClient_SetCredentials() {
	c, end := demo(client.WithCredentials("shop", "the first secret"))
	defer end()
	c.SetCredentials("shop", "the second secret") // once the server has both keys
	put(c, "orders", "7")
	fmt.Println(c.Stats().Sent)
	// Output: 1
}
