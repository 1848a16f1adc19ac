package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

const mainTopic, dedupTopic, floodTopic, producers = "main", "dedup", "flood", "producers"

func (w *world) startLoad() {
	w.await(patience, func() error {
		return w.createTopic(dedupTopic, "+dedup=unique-key,+dedup.window.count=4096,+shard=broker-a")
	})
	w.await(patience, func() error { return w.createTopic(mainTopic, "") })
	w.await(patience, func() error { return w.createTopic(floodTopic, "") })
	w.loadShards()
	go w.watchService()
	q, c := w.newQueue(w.shards[0], dedupTopic, 0), &client{w: w, shard: w.shards[0]}
	w.repeat(3*time.Second, func() { c.sendTwice(q) })
	w.repeat(10*time.Second, func() {
		if name := fmt.Sprint("topic-", time.Since(w.began).Milliseconds()); w.createTopic(name, "") == nil {
			w.ledger.topics = append(w.ledger.topics, topic{name, w.now()})
			w.Checked["topic"]++
		}
	})
}

// loadShards starts clients for the shards that have none yet.
func (w *world) loadShards() {
	var route map[string]string
	w.await(patience, func() (err error) {
		route, err = w.route(mainTopic)
		return cmp.Or(err, unless(len(route) == w.wanted, "the route is %v", route))
	})
	for _, shard := range slices.Sorted(maps.Keys(route))[len(w.shards):] {
		w.shards, w.services[shard] = append(w.shards, shard), &service{excused: time.Now()}
		plain, later := w.newQueue(shard, mainTopic, 0), w.newQueue(shard, mainTopic, 1)
		sender, timer, producer := &client{w: w, shard: shard}, &client{w: w, shard: shard}, &client{w: w, shard: shard, onCheck: w.answerCheck}
		w.repeat(time.Second, func() { sender.sendBurst(plain) })
		w.repeat(3*time.Second, func() { timer.sendTimer(later) })
		w.repeat(3*time.Second, func() { producer.transact(later) })
		w.repeat(3*time.Second, func() { w.seek(plain) })
		go func() { // checks need a producer after the last send too
			for w.writers.Wait(); ; sleep(time.Second) {
				producer.connect()
			}
		}()
	}
}

// stopLoad ends the writing, and gives timers and open transactions their time.
func (w *world) stopLoad() {
	w.quiet = true
	w.writers.Wait()
	for end := time.Now().Add(2 * patience); !passed(end) && slices.ContainsFunc(w.ledger.sends, (*send).awaited); {
		sleep(time.Second)
	}
}

// repeat calls f with pauses of some mean length, until the load stops.
func (w *world) repeat(pause time.Duration, f func()) {
	w.writers.Go(func() {
		for ; !w.quiet; sleep(w.between(0, 2*pause)) {
			f()
		}
	})
}

func (w *world) createTopic(name, attributes string) error {
	return w.askEveryBroker(func() *protocol.Command {
		return command(protocol.ReqUpdateAndCreateTopic, nil,
			"topic", name, "readQueueNums", 2, "writeQueueNums", 2, "perm", 6, "topicFilterType", "SINGLE_TAG", "attributes", attributes)
	})
}

func (s *send) command(flag int32, properties ...any) *protocol.Command {
	h := protocol.SendMessageRequest{
		ProducerGroup: []byte(producers), Topic: []byte(s.queue.topic), DefaultTopic: []byte(message.TopicAutoCreate), QueueId: s.queue.id, SysFlag: flag,
		BornTimestamp: time.Now().UnixMilli(),
	}
	text := fmt.Appendf(nil, "UNIQ_KEY\x01%032X\x02", s.id)
	for i := 0; i < len(properties); i += 2 {
		text = fmt.Appendf(text, "%v\x01%v\x02", properties[i], properties[i+1])
	}
	c := command(protocol.ReqSendMessageV2, s.body())
	h.EncodeShort(&c.Ext)
	c.Ext.SetBytes("i", text)
	return c
}

// sendBurst sends a few messages without waiting for the answers in between. They have to keep their order.
func (c *client) sendBurst(q *queue) {
	if c.connect() != nil {
		return
	}
	w := c.w
	var answered sync.WaitGroup
	var before *send
	burst := c.watchBurst(q)
	defer burst.probe.Stop()
	for range 1 + w.rng.IntN(4) {
		s := w.newSend("message", q)
		s.after, before = before, s
		answered.Add(1)
		c.conn.Go(s.command(0), func(a *protocol.Command, err error) {
			defer answered.Done()
			w.checkHeld(burst, s, err)
			c.note(a, err)
			if w.answered(s, a, err) {
				w.served[c.shard] = time.Now()
				w.place(s, number(a, "queueOffset"))
			}
		})
		sleep(w.between(0, w.syncTime))
	}
	answered.Wait()
}

// flood sends a shard more than retention keeps, in waves that let its consumers keep up.
func (w *world) flood(shard string) {
	c, filler := &client{w: w, shard: shard}, &send{queue: &queue{topic: floodTopic}, size: 16 << 10}
	for range 4 {
		w.waves++
		since := time.Now()
		behind := func(q *queue) bool { return q.shard == shard && q.polled.Before(since) }
		w.await(patience, func() error {
			return unless(!slices.ContainsFunc(w.ledger.queues, behind), "%s answers no pull", shard)
		})
		for range retentionBytes / 3 / filler.size {
			c.insist(filler.command(0))
		}
	}
}

// sendTwice sends a message to a topic with deduplication until it has been acknowledged twice, unless a flood may wash its key away.
func (c *client) sendTwice(q *queue) {
	s := c.w.newSend("deduplicated message", q)
	for acks, end, waves := 0, time.Now().Add(time.Minute), c.w.waves; acks < 2 && waves == c.w.waves && !passed(end); sleep(c.w.between(0, 3*time.Second)) {
		if a, err := c.call(s.command(0)); refused(a, err) == nil {
			c.w.promise(s, delivered)
			c.w.place(s, number(a, "queueOffset"))
			acks++
		}
	}
}

func (c *client) sendTimer(q *queue) {
	s := c.w.newSend("timer", q)
	s.due = time.Now().Add(c.w.between(time.Second, 30*time.Second)).Truncate(time.Millisecond)
	a, err := c.call(s.command(0, message.PropertyTimerDeliverMs, s.due.UnixMilli()))
	c.w.answered(s, a, err)
}

// transact sends a half message, decides, and tells the broker or waits to be asked.
func (c *client) transact(q *queue) {
	w, s := c.w, c.w.newSend("transaction", q)
	s.fate = dropped
	a, err := c.call(s.command(message.FlagTransactionPrepared, message.PropertyHalf, true, message.PropertyProducerGroup, producers))
	if refused(a, err) != nil {
		s.decided = true
		return
	}
	s.acked = w.now()
	sleep(w.between(0, 2*time.Second))
	w.promise(s, pick(w, delivered, delivered, dropped))
	s.decided = true
	if w.oneIn(3) {
		return
	}
	_, position, err := message.ParseOffsetID(field(a, "msgId"))
	check(err)
	s.ended = refused(c.call(endCommand(int(position), number(a, "queueOffset"), s.fate == delivered, false))) == nil
	s.endedAt = w.now()
}

// answerCheck tells a broker the decision. Once that was acknowledged it tells the opposite, which has an effect only if the broker has lost it.
func (w *world) answerCheck(conn *remoting.Client, c *protocol.Command) *protocol.Command {
	if c.Code != protocol.ReqCheckTransactionState {
		return nil
	}
	var r message.Record
	must(r.Parse(c.Body))
	if s := w.identify(&r); s.decided {
		conn.Oneway(endCommand(number(c, "commitLogOffset"), number(c, "tranStateTableOffset"), (s.fate == delivered) != s.ended, true))
	}
	return nil
}

func endCommand(position, offset int, commit, asked bool) *protocol.Command {
	decision := message.FlagTransactionRollback
	if commit {
		decision = message.FlagTransactionCommit
	}
	return command(protocol.ReqEndTransaction, nil,
		"producerGroup", producers, "commitLogOffset", position, "tranStateTableOffset", offset, "commitOrRollback", decision, "fromTransactionCheck", asked)
}

// command is a request about the queue.
func (q *queue) command(code int32, group string, fields ...any) *protocol.Command {
	return command(code, nil, append(fields, "topic", q.topic, "queueId", q.id, "consumerGroup", group)...)
}

// pull returns the messages from an offset on, after showing them to the checker.
func (c *client) pull(q *queue, group string, from int, wait time.Duration) (got []*send, err error) {
	const suspend, subscribe = 2, 4
	a, err := c.call(q.command(protocol.ReqPullMessage, group, "queueOffset", from, "maxMsgNums", 256, "sysFlag", suspend|subscribe,
		"suspendTimeoutMillis", wait.Milliseconds(), "commitOffset", 0, "subscription", "*", "subVersion", 0, "expressionType", "TAG"))
	if err == nil {
		c.w.checkPosition(q, group, from, a)
	}
	if err == nil && a.Code == protocol.RespPullNotFound {
		return nil, nil
	}
	if err := refused(a, err); err != nil {
		return nil, fmt.Errorf("pull %s at %d: %w", q, from, err)
	}
	for b := a.Body; len(b) > 0; {
		var r message.Record
		b = b[must(r.Parse(b)):]
		got = append(got, c.w.received(q, from+len(got), &r))
	}
	return got, nil
}

// consume follows a queue. After each commit it goes on as another group, so that no later commit hides the loss of that one.
func (c *client) consume(q *queue) {
	w := c.w
	for n := 0; ; sleep(w.between(0, time.Second)) {
		group := fmt.Sprint("group-", n)
		got, err := c.pull(q, group, q.read, callTime-time.Second)
		if err == nil {
			q.polled = time.Now()
		}
		q.read += len(got)
		if len(got) == 0 || w.quiet || !w.oneIn(4) {
			continue
		}
		n++
		if a, err := c.call(q.command(protocol.ReqUpdateConsumerOffset, group, "commitOffset", q.read)); refused(a, err) == nil && a.Remark == "" {
			q.commits = append(q.commits, commit{group, q.read, time.Since(w.began)})
			w.Checked["offset"]++
		}
	}
}
