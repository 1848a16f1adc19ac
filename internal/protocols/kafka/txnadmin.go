package kafka

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
)

// transactionStates has Kafka's states. MetaQ has no transactions in the last two.
var transactionStates = []kafkatxn.State{
	kafkatxn.Empty, kafkatxn.Ongoing, kafkatxn.PrepareCommit, kafkatxn.PrepareAbort, kafkatxn.CompleteCommit, kafkatxn.CompleteAbort, "Dead", "PrepareEpochFence",
}

// maxIDPatternBytes bounds the pattern of a ListTransactions request.
const maxIDPatternBytes = 8 << 10

// maySee reports whether the caller may use a transactional ID that belongs to a user, or may look at it.
func (c *call) maySee(id, user string) bool {
	catalog, resource := c.server.catalog, admission.TransactionalID.Named(id)
	owns := user == "" || user == c.caller.User || !catalog.RequiresAuthentication()
	return owns && catalog.Permits(c.caller, admission.Send, resource) || catalog.Permits(c.caller, admission.View, resource)
}

// listTransactions lists nothing unless this node is the coordinator. Clients ask all nodes.
func (c *call) listTransactions(in *kmsg.ListTransactionsRequest, out *kmsg.ListTransactionsResponse) {
	states, producers := map[kafkatxn.State]bool{}, map[int64]bool{}
	for _, name := range in.StateFilters {
		states[kafkatxn.State(name)] = true
		if !slices.Contains(transactionStates, kafkatxn.State(name)) {
			out.UnknownStateFilters = append(out.UnknownStateFilters, name)
		}
	}
	for _, id := range in.ProducerIDFilters {
		producers[id] = true
	}
	pattern, err := compileIDPattern(orEmpty(in.TransactionalIDPattern))
	coordinator := c.server.opts.Transactions.Coordinator()
	if err == nil && coordinator == nil && c.server.catalog.Leader().ID == 0 { // an empty list would make Flink overlook its open transactions
		err = code.CoordinatorLoadInProgress
	}
	out.ErrorCode = c.fail(ofTransaction, err)
	if err != nil || coordinator == nil {
		return
	}
	now := c.server.catalog.Now()
	found := coordinator.List(func(r *kafkatxn.Row) bool {
		return (len(states) == 0 || states[r.State]) && (len(producers) == 0 || producers[r.Producer.ID]) &&
			(in.DurationFilterMillis < 0 || now-r.Began > in.DurationFilterMillis)
	})
	if err := c.reserve(len(found)); err != nil {
		out.ErrorCode = c.fail(ofCommit, err)
		return
	}
	for i := range found {
		if t := &found[i]; pattern.MatchString(t.ID) && c.maySee(t.ID, t.User) {
			listed := extend(&out.TransactionStates)
			listed.TransactionalID, listed.ProducerID, listed.TransactionState = t.ID, t.Producer.ID, string(t.State)
		}
	}
}

func compileIDPattern(text string) (*regexp.Regexp, error) {
	if len(text) > maxIDPatternBytes {
		return nil, refuse(code.InvalidRegularExpression, "the pattern has %d bytes, the limit is %d", len(text), maxIDPatternBytes)
	}
	if text != "" {
		text = "^(?:" + text + ")$"
	}
	pattern, err := regexp.Compile(text)
	if err != nil {
		return nil, refuse(code.InvalidRegularExpression, "%v", err)
	}
	return pattern, nil
}

func (c *call) describeTransactions(in *kmsg.DescribeTransactionsRequest, out *kmsg.DescribeTransactionsResponse) {
	for _, id := range in.TransactionalIDs {
		described := extend(&out.TransactionStates)
		described.TransactionalID = id
		described.ErrorCode = c.fail(ofTransaction, c.describeTransaction(id, described))
	}
}

func (c *call) describeTransaction(id string, out *kmsg.DescribeTransactionsResponseTransactionState) error {
	coordinator, err := c.transactions()
	if err != nil {
		return err
	}
	row, exists := coordinator.Find(id)
	switch {
	case !c.maySee(id, row.User):
		return code.TransactionalIDAuthorizationFailed
	case id == "":
		return code.InvalidRequest
	case !exists:
		return code.TransactionalIDNotFound
	}
	queues, err := coordinator.Partitions(c.ctx, &row)
	if err = cmp.Or(err, c.reserve(len(queues))); err != nil {
		return err
	}
	out.State, out.TimeoutMillis, out.ProducerID, out.ProducerEpoch = string(row.State), int32(row.Timeout), row.Producer.ID, row.Producer.Epoch
	out.StartTimestamp = row.Began
	if row.State == kafkatxn.Empty || row.Began == 0 {
		out.StartTimestamp = -1
	}
	byTopic := map[string]map[partitions.Queue]bool{}
	for _, q := range queues {
		if byTopic[q.Topic] == nil {
			byTopic[q.Topic] = map[partitions.Queue]bool{}
		}
		byTopic[q.Topic][partitions.Queue{Shard: q.Shard, ID: q.Queue}] = true
	}
	for name, used := range byTopic {
		kafka, _ := kafkaTopic(name)
		if !c.server.catalog.Permits(c.caller, admission.Lookup, admission.Topic.Named(name)) {
			continue
		}
		described := extend(&out.Topics)
		described.Topic = kafka
		for partition, q := range c.findTopic(kafka, admission.Lookup).table.All() {
			if used[q] {
				described.Partitions = append(described.Partitions, partition)
			}
		}
	}
	slices.SortFunc(out.Topics, func(a, b kmsg.DescribeTransactionsResponseTransactionStateTopic) int {
		return cmp.Compare(a.Topic, b.Topic)
	})
	return nil
}

func (c *call) describeProducers(in *kmsg.DescribeProducersRequest, out *kmsg.DescribeProducersResponse) {
	for _, t := range in.Topics {
		answer, found := extend(&out.Topics), c.findTopic(t.Topic, admission.Lookup)
		answer.Topic = t.Topic
		for _, partition := range t.Partitions {
			part := extend(&answer.Partitions)
			producers, err := c.producersOf(found, partition)
			part.Partition = partition
			part.ErrorCode, part.ErrorMessage = c.explain(ofPartition, err)
			for _, p := range producers {
				active := extend(&part.ActiveProducers)
				active.ProducerID, active.ProducerEpoch, active.LastSequence, active.LastTimestamp = p.Producer, p.Epoch, p.LastSequence, p.Time
				active.CoordinatorEpoch, active.CurrentTxnStartOffset = -1, int64(p.FirstOpen)
			}
		}
	}
}

func (c *call) producersOf(t *topic, partition int32) ([]broker.ProducerState, error) {
	at, err := c.locateHere(t, partition)
	if err != nil {
		return nil, err
	}
	b, release := c.server.opts.Borrow(at.shard)
	defer release()
	if b == nil {
		return nil, code.NotLeaderOrFollower
	}
	producers, err := b.Producers(c.caller, at.QueueRef)
	if err = cmp.Or(err, c.reserve(len(producers))); err != nil {
		return nil, err
	}
	slices.SortFunc(producers, func(a, b broker.ProducerState) int { return cmp.Compare(a.Producer, b.Producer) })
	return producers, nil
}
