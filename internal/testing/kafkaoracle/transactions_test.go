package kafkaoracle

import (
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// Transactions have sequences of their own, because Kafka's markers take offsets, and all later offsets would differ.

// firstTransactionSeed is above all other seeds.
const firstTransactionSeed = 100_000

// seedOf gives every third sequence transactions.
func seedOf(sequence int) uint64 {
	if sequence%3 == 2 {
		return uint64(firstTransactionSeed + sequence/3)
	}
	return uint64(sequence - sequence/3)
}

var transactionGenerators = []generator{
	{key: kmsg.FindCoordinator, weight: 2, make: findTransactionCoordinator, minVersion: 1},
	{key: kmsg.InitProducerID, weight: 4, make: initTransactional},
	{key: kmsg.AddPartitionsToTxn, weight: 8, make: addPartitionsToTxn},
	{key: kmsg.AddOffsetsToTxn, weight: 4, make: addOffsetsToTxn},
	{key: kmsg.Produce, weight: 20, make: produceInTransaction, minVersion: 3},
	{key: kmsg.TxnOffsetCommit, weight: 12, make: txnOffsetCommit},
	{key: kmsg.EndTxn, weight: 14, make: endTxn},
	{key: kmsg.Fetch, weight: 5, make: fetchCommitted},
	{key: kmsg.OffsetFetch, weight: 5, make: fetchStableOffsets},
	{key: kmsg.ListTransactions, weight: 2, make: listTransactions},
	{key: kmsg.DescribeTransactions, weight: 3, make: describeTransactions},
	{key: kmsg.DescribeProducers, weight: 2, make: describeProducers},
}

// transactional is the producer of such a sequence. Like a real client, it has either all versions of KIP-890 or none.
type transactional struct {
	raisesEpoch    bool
	id             int64 // 0: it has none yet
	epoch, earlier int16
	next           map[int32]int32 // sequence numbers, by partition
}

func (s *player) transactionalID() string { return s.prefix + "job" }

// fits reports whether the producer would send the request's version, given the first one of KIP-890.
func (s *player) fits(first int16) bool {
	return s.txn.id != 0 && s.txn.raisesEpoch == (s.version >= first)
}

// identity returns that of the producer, and now and then a wrong one.
func (s *player) identity() (id string, producer int64, epoch int16) {
	switch s.IntN(30) {
	case 0:
		return s.prefix + "unknown", s.txn.id, s.txn.epoch
	case 1:
		return s.transactionalID(), s.txn.id + 1<<40, s.txn.epoch
	case 2, 3:
		return s.transactionalID(), s.txn.id, s.txn.earlier
	}
	return s.transactionalID(), s.txn.id, s.txn.epoch
}

func findTransactionCoordinator(s *player) kmsg.Request {
	return &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: s.transactionalID(), CoordinatorKeys: []string{s.transactionalID()}}
}

func initTransactional(s *player) kmsg.Request {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.TransactionalID, r.TransactionTimeoutMillis = new(mostly(s, s.transactionalID(), "")), mostly[int32](s, timeout, 0, 1<<30)
	if s.txn.id != 0 && s.oneIn(2) {
		r.ProducerID, r.ProducerEpoch = s.txn.id, mostly(s, s.txn.epoch, s.txn.earlier, -1)
	}
	return r
}

func addPartitionsToTxn(s *player) kmsg.Request {
	if s.txn.id == 0 || s.txn.raisesEpoch {
		return nil
	}
	r := kmsg.NewPtrAddPartitionsToTxnRequest()
	r.TransactionalID, r.ProducerID, r.ProducerEpoch = s.identity()
	r.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: s.prefix + mostly(s, "a", "b"), Partitions: []int32{0, mostly[int32](s, 1, 7)}}}
	return r
}

func addOffsetsToTxn(s *player) kmsg.Request {
	if s.txn.id == 0 || s.txn.raisesEpoch {
		return nil
	}
	r := &kmsg.AddOffsetsToTxnRequest{Group: s.prefix + "g"}
	r.TransactionalID, r.ProducerID, r.ProducerEpoch = s.identity()
	return r
}

func produceInTransaction(s *player) kmsg.Request {
	const transactionalFlag = 0x10
	if !s.fits(12) {
		return nil
	}
	partition := pick[int32](s, 0, 0, 1)
	b := kafkatest.Values(fmt.Sprint(s.IntN(1000)))
	id, producer, epoch := s.identity()
	b.Time = time.Now().UnixMilli() // as that of Kafka's markers, which would otherwise begin a segment and so end a fetch
	b.Attributes, b.Producer, b.Epoch, b.Sequence = transactionalFlag, producer, epoch, s.txn.next[partition]
	r := kafkatest.Produce(s.prefix+"a", partition, b.Bytes())
	r.TransactionID, r.Topics[0].TopicID = &id, s.topicID(s.prefix+"a")
	return r
}

func txnOffsetCommit(s *player) kmsg.Request {
	if !s.fits(5) {
		return nil
	}
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.TransactionalID, r.ProducerID, r.ProducerEpoch = s.identity()
	r.Group = s.prefix + "g"
	if s.oneIn(12) {
		r.MemberID, r.Generation = "stranger", 1
	}
	t := add(&r.Topics)
	p := add(&t.Partitions)
	t.Topic, p.Partition, p.Offset, p.Metadata = s.prefix+"a", mostly(s, pick[int32](s, 0, 1), 7), s.Int64N(6), pick(s, nil, new("note"))
	return r
}

func endTxn(s *player) kmsg.Request {
	if !s.fits(5) {
		return nil
	}
	r := &kmsg.EndTxnRequest{Commit: !s.oneIn(3)}
	r.TransactionalID, r.ProducerID, r.ProducerEpoch = s.identity()
	return r
}

func fetchCommitted(s *player) kmsg.Request {
	r := kafkatest.Fetch(s.prefix+"a", pick[int32](s, 0, 0, 1), 0)
	r.MaxBytes, r.IsolationLevel, r.Topics[0].TopicID = 1<<20, 1, s.topicID(s.prefix+"a")
	return r
}

func fetchStableOffsets(s *player) kmsg.Request {
	r := kmsg.NewPtrOffsetFetchRequest()
	g := add(&r.Groups)
	t := add(&g.Topics)
	g.Group, t.Topic, t.Partitions = s.prefix+"g", s.prefix+"a", []int32{0, 1}
	r.RequireStable, r.Group, r.Topics = !s.oneIn(4), g.Group, []kmsg.OffsetFetchRequestTopic{{Topic: t.Topic, Partitions: t.Partitions}}
	return r
}

func listTransactions(s *player) kmsg.Request {
	if s.txn.id == 0 {
		return nil
	}
	r := kmsg.NewPtrListTransactionsRequest()
	r.ProducerIDFilters, r.StateFilters = []int64{s.txn.id}, pick(s, nil, nil, []string{"Ongoing"}, []string{"Empty", "CompleteCommit", "Odd"})
	r.DurationFilterMillis, r.TransactionalIDPattern = mostly[int64](s, -1, 1<<50), pick(s, nil, new(".*job"), new("job"), new("("))
	return r
}

func describeTransactions(s *player) kmsg.Request {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{mostly(s, s.transactionalID(), s.prefix+"unknown", "")}}
}

func describeProducers(s *player) kmsg.Request {
	return &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: s.prefix + mostly(s, "a", "b"), Partitions: []int32{s.partition()}}}}
}

// sendInTransaction is translate for such a sequence. It returns when the server has carried out a decision, and repeats an InitProducerId
// that has had to abort a transaction, as clients do.
func (s *player) sendInTransaction(request kmsg.Request) kmsg.Response {
	response := s.peer.translate(request)
	s.awaitCompletion()
	if out, ok := response.(*kmsg.InitProducerIDResponse); ok && code.Code(out.ErrorCode) == code.ConcurrentTransactions {
		response = s.peer.translate(request)
	}
	switch out := response.(type) {
	case *kmsg.InitProducerIDResponse:
		if result := code.Code(out.ErrorCode); result == code.ProducerFenced || result == code.InvalidProducerEpoch {
			s.events["a fenced InitProducerId"] = true
		}
		s.txn.learnEpoch(out.ErrorCode, out.ProducerID, out.ProducerEpoch)
	case *kmsg.EndTxnResponse:
		if out.ErrorCode == 0 && request.(*kmsg.EndTxnRequest).Commit {
			s.events["a commit"] = true
		}
		if s.txn.raisesEpoch {
			s.txn.learnEpoch(out.ErrorCode, out.ProducerID, out.ProducerEpoch)
		}
	case *kmsg.ProduceResponse:
		if p := out.Topics[0].Partitions[0]; p.ErrorCode == 0 {
			s.txn.next[p.Partition]++
		}
	}
	return response
}

func (t *transactional) learnEpoch(errorCode int16, id int64, epoch int16) {
	if errorCode == 0 && (id != t.id || epoch != t.epoch) {
		t.id, t.earlier, t.epoch, t.next = id, t.epoch, epoch, map[int32]int32{}
	}
}

func (s *player) awaitCompletion() {
	for end := time.Now().Add(time.Minute); ; { // a decision takes about as long as a request
		described := ask[*kmsg.DescribeTransactionsResponse](s.peer, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{s.transactionalID()}}, 0)
		if !strings.HasPrefix(described.TransactionStates[0].State, "Prepare") {
			return
		}
		require.True(s.peer.t, time.Now().Before(end), "the server does not complete a transaction")
	}
}

// committedValues stands for a fetch by what a consumer hands to its application.
func committedValues(response *kmsg.FetchResponse) fields {
	p := &response.Topics[0].Partitions[0]
	fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{IsolationLevel: kgo.ReadCommitted()}, p, kgo.DefaultDecompressor(), nil)
	var values []string
	for _, record := range fetched.Records {
		values = append(values, string(record.Value))
	}
	return fields{"ErrorCode": fmt.Sprint(p.ErrorCode), "Values": fmt.Sprint(values), "IsHeld": fmt.Sprint(p.LastStableOffset < p.HighWatermark)}
}
