package torture

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// Kafka's transactions. The common rules find Jepsen's anomalies: an aborted read breaks "never visible", a lost or torn transaction breaks
// "stored" or "never visible", and circular information flow needs a read before a commit, which breaks "not early".

const (
	kafkaTransactionName = "Kafka transaction"
	transactionTimeout   = 15 * time.Second
)

func init() {
	register(feature{name: kafkaTransactionName, kafka: true, produce: transactKafka})
}

// txnProducer is a transactional producer. Its ID is the actor's name.
type txnProducer struct {
	*rawKafka
	kafkatest.Producer
	ready bool // it has a current epoch

	// These belong to the open transaction.
	began   time.Duration
	records []*txnRecord

	delayed []func() // requests of the last transaction, which arrive during the next one
}

// txnRecord is a message in a transaction.
type txnRecord struct {
	send      *event
	partition int32
	request   *kmsg.ProduceRequest
	place     place
}

func (a *actor) txnProducer() *txnProducer {
	p := stateOf[txnProducer](a)
	if p.rawKafka == nil {
		p.rawKafka, p.Producer = a.rawKafka(), kafkatest.Producer{TransactionalID: a.name, Timeout: transactionTimeout, KeepsEpoch: a.oneIn(3)}
	}
	return p
}

// transactKafka writes to some partitions, and then commits, aborts, or leaves the transaction to its timeout or to the next producer.
func transactKafka(a *actor) {
	p := a.txnProducer()
	if !a.topic.takesTransactions() || p.prepare() != nil {
		return
	}
	var err error
	for i := 2 + a.below(3); i > 0 && err == nil; i-- {
		err = p.store(p.add(a.newMessage(nil), int32(a.below(len(p.leaders)))))
	}
	p.sendDelayed()
	period.Sleep(a.ctx, a.upTo(pick(a.random, 100*time.Millisecond, 2*time.Second)))
	switch {
	case a.oneIn(20):
		p.record(refused, errCrashed)
		p.ready = false
		period.Sleep(a.load, a.upTo(2*transactionTimeout))
	case err != nil || a.oneIn(3):
		p.add(a.newMessage(nil), int32(a.below(len(p.leaders)))) // the abort overtakes its request
		p.end(a.ctx, false)
	default:
		p.end(a.ctx, true)
	}
}

// prepare finds the nodes, and gets a new epoch if the producer needs one.
func (p *txnProducer) prepare() error {
	p.began = p.now()
	p.listQueues(&p.queues)
	if err := p.findNodes(); err != nil || p.ready {
		return err
	}
	err := p.at(p.coordinator, p.Init)
	p.ready, p.unanswered = err == nil, 0
	return err
}

// add gives the transaction a message, and sends nothing yet.
func (p *txnProducer) add(m *message, partition int32) *txnRecord {
	p.locked(func() { m.due, m.synced, m.numbered = forever, true, true })
	record := m.forKafka()
	encoded := kmsg.Record{Value: record.Value}
	for _, h := range record.Headers {
		encoded.Headers = append(encoded.Headers, kmsg.Header{Key: h.Key, Value: h.Value})
	}
	r := &txnRecord{send: p.begin(p.event(sent, m, "in a Kafka transaction")), partition: partition}
	r.request = p.ProduceRequest(p.topic.name, partition, kafkatest.Batch{Time: time.Now().UnixMilli(), Records: []kmsg.Record{encoded}})
	r.request.TimeoutMillis = int32((callTime / 2).Milliseconds())
	p.records = append(p.records, r)
	return r
}

// store sends a message, and sometimes repeats a request that has succeeded.
func (p *txnProducer) store(r *txnRecord) error {
	if p.KeepsEpoch {
		add := func(c *kafkatest.Conn) error { return p.AddPartition(c, p.topic.name, r.partition) }
		if err := p.persist(func() error { return p.at(p.coordinator, add) }); err != nil {
			return err
		}
	}
	err := p.persist(func() error { return p.produce(r) })
	if err == nil && p.oneIn(10) {
		_ = p.produce(r) // it has to store nothing
	}
	return err
}

func (p *txnProducer) produce(r *txnRecord) error {
	return p.at(p.leaderOf(r.partition), func(c *kafkatest.Conn) error {
		p.locked(func() { p.topic.hiddenOffsets++ })
		offset, err := kafkatest.Store(c, r.request)
		if err == nil && !r.place.known() {
			r.place = p.placeOf(&p.queues, &kgo.Record{Partition: r.partition, Offset: offset}, r.send.start)
			p.locked(func() { r.send.step = &step{offset: offset, partition: r.partition} })
		}
		return err
	})
}

func (p *txnProducer) sendDelayed() {
	for _, request := range p.delayed {
		if p.oneIn(3) {
			request()
		}
	}
	p.delayed = nil
}

// end repeats a decision until the coordinator answers it or ctx ends, and returns the outcome of the transaction's messages.
func (p *txnProducer) end(ctx context.Context, commit bool) outcome {
	if commit {
		p.locked(func() {
			for _, r := range p.records {
				r.send.message.due = p.now()
			}
		})
	}
	records, ends := p.records, []*kmsg.EndTxnRequest{p.EndRequest(true), p.EndRequest(false)}
	end := func(c *kafkatest.Conn) error { return p.End(c, commit) }
	err := p.at(p.coordinator, end)
	for err != nil && !isFinal(err) && period.Sleep(ctx, time.Second) {
		if err = p.findNodes(); err == nil {
			err = p.at(p.coordinator, end)
		}
	}
	// Before KIP-890 only a new epoch stops a delayed request, and resets the sequence numbers that a failed one has left out.
	p.ready = err == nil && (!p.KeepsEpoch || commit && p.unanswered == 0)
	if err == nil && !p.KeepsEpoch {
		p.delay(records, ends, commit)
	}
	result := refused
	switch {
	case !commit:
	case p.forked() || err != nil && !isFinal(err):
		result = unknown
	case err == nil:
		result = succeeded
	}
	p.record(result, err)
	return result
}

// delay keeps the requests of a transaction that has ended, and the opposite decision too. None of them may have an effect.
// No real client sends the opposite decision, so it is left out after a takeover, whose survivors may lack the real one.
func (p *txnProducer) delay(records []*txnRecord, ends []*kmsg.EndTxnRequest, commit bool) {
	began := p.began
	for _, r := range records {
		p.delayed = append(p.delayed, func() { _ = p.produce(r) })
	}
	for _, end := range ends {
		p.delayed = append(p.delayed, func() {
			if end.Commit != commit && p.forkedSince(began) {
				return
			}
			_ = p.at(p.coordinator, func(c *kafkatest.Conn) error {
				_, err := kafkatest.Do[*kmsg.EndTxnResponse](c, end)
				return err
			})
		})
	}
}

// forked reports whether a takeover may have lost parts of the transaction.
func (p *txnProducer) forked() bool { return p.forkedSince(p.began) }

func (p *txnProducer) forkedSince(began time.Duration) (forked bool) {
	p.locked(func() { forked = p.disturbed(began, forever, having(Forks)) })
	return forked
}

// record ends the sends of the transaction.
func (p *txnProducer) record(o outcome, err error) {
	forked := p.forked()
	for _, r := range p.records {
		answer := result{outcome: o, err: err}
		p.locked(func() {
			if o == refused && !forked && r.send.step != nil {
				p.topic.abortedSteps = append(p.topic.abortedSteps, *r.send.step)
			}
			switch {
			case o == succeeded:
				answer.place = r.place
				p.topic.hiddenOffsets--
			case forked:
				p.topic.forkedSends = append(p.topic.forkedSends, r.send)
			case o == refused && r.place.known():
				p.topic.aborted = append(p.topic.aborted, abortedRecord{r.send.message, r.place})
			}
		})
		p.finish(r.send, answer)
	}
	p.records = nil
}

// abortedRecord takes an offset that no reader sees.
type abortedRecord struct {
	*message
	at place
}

// takesTransactions is false for a topic that refuses them, and for one that comes from a stand-in for Apache's broker.
func (t *topic) takesTransactions() bool { return !t.deduplicates() && t.name != importedTopic }

// hasTransactions reports whether the topic's queues may have such offsets.
func (t *topic) hasTransactions() bool {
	transacts := func(f *feature) bool { return f.name == kafkaTransactionName || f.name == kafkaLoopName }
	return t.takesTransactions() && slices.ContainsFunc(t.features, transacts)
}
