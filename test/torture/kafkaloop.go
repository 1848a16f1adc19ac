package torture

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// A read-process-write loop turns each message with the tag a into one with the tag copy, in the same topic, and commits its offset in the same
// transaction. The members divide the partitions by number. A member that returns has the transactional ID of its predecessor.

const kafkaLoopName = "Kafka loop"

func init() {
	register(feature{name: kafkaLoopName, kafka: true, consume: runKafkaLoop, check: checkLoopOutputs})
}

func runKafkaLoop(ctx context.Context, a *actor) error {
	p := a.txnProducer()
	for period.Sleep(ctx, a.upTo(2*time.Second)) {
		if p.prepare() != nil {
			continue
		}
		for partition := int32(a.member); int(partition) < len(p.leaders) && p.ready; partition += membersOfGroup {
			p.began = p.now()
			if records, next, err := p.readCommitted(partition); err == nil {
				p.process(ctx, partition, records, next)
			}
		}
	}
	return nil
}

var errNothingNew = errors.New("the partition has nothing new")

// readCommitted returns the records behind the group's offset, and the offset that follows them.
func (p *txnProducer) readCommitted(partition int32) (records []*kgo.Record, next int64, _ error) {
	offset, err := p.stableOffset(partition)
	if err != nil {
		return nil, 0, err
	}
	err = p.at(p.leaderOf(partition), func(c *kafkatest.Conn) error {
		got, err := p.fetch(c, partition, offset)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			if offset, err = p.firstOffset(c, partition); err == nil {
				got, err = p.fetch(c, partition, offset)
			}
		}
		if err == nil {
			var fetched kgo.FetchPartition
			fetched, next = kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, got, kgo.DefaultDecompressor(), nil)
			records, err = fetched.Records, fetched.Err
		}
		return err
	})
	if err == nil && next == offset {
		err = errNothingNew
	}
	return records, next, err
}

func (p *txnProducer) stableOffset(partition int32) (offset int64, _ error) {
	err := p.at(p.coordinator, func(c *kafkatest.Conn) error {
		answer, err := kafkatest.Do[*kmsg.OffsetFetchResponse](c, &kmsg.OffsetFetchRequest{
			Version: 7, Group: p.group.name, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: p.topic.name, Partitions: []int32{partition}}},
		})
		if err != nil || answer.ErrorCode != 0 {
			return cmp.Or(err, error(kerr.CoordinatorNotAvailable))
		}
		offset = max(answer.Topics[0].Partitions[0].Offset, 0)
		return kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
	})
	return offset, err
}

func (p *txnProducer) fetch(c *kafkatest.Conn, partition int32, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	request := kafkatest.Fetch(p.topic.name, partition, offset)
	request.IsolationLevel = 1
	answer, err := kafkatest.Do[*kmsg.FetchResponse](c, request)
	if err != nil || answer.ErrorCode != 0 {
		return nil, cmp.Or(err, error(kerr.NotLeaderForPartition))
	}
	got := &answer.Topics[0].Partitions[0]
	return got, kerr.ErrorForCode(got.ErrorCode)
}

func (p *txnProducer) firstOffset(c *kafkatest.Conn, partition int32) (int64, error) {
	const earliest = -2
	answer, err := kafkatest.Do[*kmsg.ListOffsetsResponse](c, &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: p.topic.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, Timestamp: earliest, CurrentLeaderEpoch: -1}}},
	}})
	if err != nil {
		return 0, err
	}
	return answer.Topics[0].Partitions[0].Offset, kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
}

// process runs one transaction. Its inputs count as delivered unless it is aborted, because the group then has to get them again.
func (p *txnProducer) process(ctx context.Context, partition int32, records []*kgo.Record, next int64) {
	fetched, target := p.now(), int32(p.below(len(p.leaders)))
	var deliveries []*event
	var err error
	for _, r := range records {
		m := p.identify(r.Value, kafkaPadding(r))
		if m == nil || !p.belongs(m) {
			continue
		}
		e := p.event(delivered, m, "in a transaction")
		e.start, e.end, e.outcome, e.attempt, e.place, e.step = p.began, fetched, succeeded, 1, p.placeOf(&p.queues, r, p.began), &step{offset: r.Offset, partition: r.Partition}
		deliveries = append(deliveries, e)
		if err == nil && m.hasCopyInLoop() {
			output := p.newMessage(func(m *message) { m.tag = "copy" })
			p.locked(func() { m.loopOutputs = append(m.loopOutputs, output) })
			err = p.store(p.add(output, target))
		}
	}
	if err == nil {
		err = p.addOffset(partition, next)
	}
	p.sendDelayed()
	began := p.now()
	if o := p.end(ctx, err == nil && !p.oneIn(8)); o != refused {
		p.recordHandlings(deliveries, began, o)
	}
}

func (m *message) hasCopyInLoop() bool { return m.tag == "a" && m.topic.takesTransactions() }

func (p *txnProducer) addOffset(partition int32, offset int64) error {
	return p.persist(func() error {
		return p.at(p.coordinator, func(c *kafkatest.Conn) error {
			if p.KeepsEpoch {
				if err := p.AddGroup(c, p.group.name); err != nil {
					return err
				}
			}
			return kafkatest.CommitOffset(c, p.OffsetRequest(p.group.name, p.topic.name, partition, offset))
		})
	})
}

// recordHandlings adds the inputs of a transaction to the history, with the commit that has begun at a time.
func (p *txnProducer) recordHandlings(deliveries []*event, began time.Duration, o outcome) {
	for _, d := range deliveries {
		handling, commit := p.event(handled, d.message, ""), p.event(committed, d.message, "")
		handling.start, handling.end, handling.outcome = d.end, d.end, succeeded
		commit.start, commit.end, commit.outcome = began, p.now(), o
		if o == succeeded {
			handling.commit = commit
		}
		p.history.add(d)
		p.history.add(handling)
		p.history.add(commit)
	}
}

// checkLoopOutputs requires one output for each stored copy of an input, whichever transactions have had an unknown outcome.
func checkLoopOutputs(c *checker, input *message) {
	if !input.hasCopyInLoop() || len(input.events) == 0 {
		return
	}
	g := c.topic.groups[slices.IndexFunc(c.topic.groups, func(g *group) bool { return g.feature.name == kafkaLoopName })]
	var stored []*message
	var torn, unseen excuse
	for _, output := range input.loopOutputs {
		switch {
		case output.wasSeen() || output.find(sent, nil, succeeded) != nil:
			stored = append(stored, output)
		case output.find(sent, nil, unknown) != nil:
			unseen = cmp.Or(unseen, retention.when(c.expiresBy(forever) && !c.topic.keptForEver()), removedShard.when(c.removedShards(output) != nil))
		}
		torn = cmp.Or(torn, announcedLoss.when(slices.ContainsFunc(output.find(sent, nil), func(e *event) bool { return c.forks.overlaps(e.start, e.end) })))
	}
	most, _ := c.maxCopies(input)
	reread := announcedLoss.when(c.displaced(input) || c.groups[g].restartsOver(input, 0) != nil)
	if len(stored) > 0 && c.breaks("exactly once", len(stored) > most, cmp.Or(torn, reread)) {
		c.violate("exactly once", g, append(stored, input), "%s has %d outputs", input, len(stored))
	}
	missing := len(stored) < len(input.copies)
	if len(input.copies) > 0 && c.breaks("exactly once", missing, cmp.Or(torn, unseen, announcedLoss.when(c.groups[g].passed(input)))) {
		c.await("exactly once", g, input, "%s has %d copies and %d outputs", input, len(input.copies), len(stored))
	}
}
