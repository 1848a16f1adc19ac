package kafka_test

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// txnProducer is a transactional producer whose requests go over one connection, and have to succeed.
type txnProducer struct {
	kafkatest.Producer
	c conn
}

func (c conn) producer(id string) *txnProducer {
	return c.initialized(kafkatest.Producer{TransactionalID: id})
}

func (c conn) initialized(p kafkatest.Producer) *txnProducer {
	c.t.Helper()
	require.NoError(c.t, p.Init(c.Conn))
	return &txnProducer{p, c}
}

// send stores values in partition 0.
func (p *txnProducer) send(topic string, values ...string) *txnProducer {
	p.c.t.Helper()
	if p.KeepsEpoch {
		require.NoError(p.c.t, p.AddPartition(p.c.Conn, topic, 0))
	}
	require.NoError(p.c.t, p.Send(p.c.Conn, topic, 0, values...))
	return p
}

func (p *txnProducer) offset(group, topic string, offset int64) *txnProducer {
	p.c.t.Helper()
	if p.KeepsEpoch {
		require.NoError(p.c.t, p.AddGroup(p.c.Conn, group))
	}
	require.NoError(p.c.t, kafkatest.CommitOffset(p.c.Conn, p.OffsetRequest(group, topic, 0, offset)))
	return p
}

// end returns when the shards have the decision.
func (p *txnProducer) end(commit bool) *txnProducer {
	p.c.t.Helper()
	require.NoError(p.c.t, p.End(p.c.Conn, commit))
	untilEqual(p.c.t, false, func() bool { return strings.HasPrefix(p.c.describe(p.TransactionalID).State, "Prepare") })
	return p
}

func (p *txnProducer) commit() *txnProducer { return p.end(true) }
func (p *txnProducer) abort() *txnProducer  { return p.end(false) }

func (c conn) describe(id string) kmsg.DescribeTransactionsResponseTransactionState {
	return do[*kmsg.DescribeTransactionsResponse](c, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}).TransactionStates[0]
}

func committedFetch(topic string, partition int32, offset int64) *kmsg.FetchRequest {
	request := kafkatest.Fetch(topic, partition, offset)
	request.IsolationLevel = 1
	return request
}

// readCommitted returns the values of a partition, as far as they are stable.
func (c conn) readCommitted(topic string, partition int32) (values []string) {
	for offset := int64(0); ; {
		f := c.parse(do[*kmsg.FetchResponse](c, committedFetch(topic, partition, offset)))
		require.Zero(c.t, f.ErrorCode)
		values = append(values, f.values()...)
		if f.next < 0 {
			require.Equal(c.t, f.LastStableOffset, offset)
			return values
		}
		offset = f.next
	}
}

// stableOffset returns the offset of a group in partition 0, as a consumer that requires stable offsets gets it.
func (c conn) stableOffset(group, topic string) (int64, code.Code) {
	answer := do[*kmsg.OffsetFetchResponse](c, &kmsg.OffsetFetchRequest{
		Version: 7, Group: group, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}},
	})
	require.Zero(c.t, answer.ErrorCode)
	return answer.Topics[0].Partitions[0].Offset, code.Code(answer.Topics[0].Partitions[0].ErrorCode)
}

func (r *rig) openTransactions() []kafkatxn.Transaction {
	var page manage.Page[kafkatxn.Transaction]
	require.NoError(r.t, r.api(http.MethodGet, "/kafka-transactions", nil, &page))
	return page.Items
}

func eachProtocol(t *testing.T, f func(t *testing.T, p kafkatest.Producer)) {
	t.Parallel()
	for _, keepsEpoch := range []bool{false, true} {
		t.Run(fmt.Sprint("keeps its epoch=", keepsEpoch), func(t *testing.T) {
			t.Parallel()
			f(t, kafkatest.Producer{TransactionalID: "job", KeepsEpoch: keepsEpoch})
		})
	}
}

func TestFetchesStopAtOpenTransactionsAndSkipAbortedOnes(t *testing.T) {
	eachProtocol(t, func(t *testing.T, first kafkatest.Producer) {
		c := newRig(t, 1, nil).dial().create("t", 1)
		c.send("t", 0, kafkatest.Values("before"))
		a, b := c.initialized(first).send("t", "a1"), c.producer("other").send("t", "b1")
		a.send("t", "a2")
		c.send("t", 0, kafkatest.Values("plain"))
		require.Equal(t, []string{"before"}, c.readCommitted("t", 0))
		open := c.fetch("t", 0, 0)
		require.Equal(t, []string{"before", "a1", "b1", "a2", "plain"}, open.values())
		require.Equal(t, []int64{1, 5}, []int64{open.LastStableOffset, open.HighWatermark})
		for level, want := range []int64{5, 1} {
			request := &kmsg.ListOffsetsRequest{IsolationLevel: int8(level), Topics: []kmsg.ListOffsetsRequestTopic{
				{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}}},
			}}
			require.Equal(t, want, do[*kmsg.ListOffsetsResponse](c, request).Topics[0].Partitions[0].Offset)
			request.Topics[0].Partitions[0].Timestamp = 1
			require.Equal(t, []int64{1, -1}[level], do[*kmsg.ListOffsetsResponse](c, request).Topics[0].Partitions[0].Offset)
		}
		a.abort()
		require.Equal(t, []string{"before"}, c.readCommitted("t", 0))
		b.commit()
		a.send("t", "a3").commit().send("t", "a4").abort()
		require.Equal(t, []string{"before", "b1", "plain", "a3"}, c.readCommitted("t", 0))
		require.Equal(t, []string{"before", "b1", "plain", "a3"}, c.fetch("t", 0, 0).values())
	})
}

func TestTheEndOfATransactionWakesAFetch(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c, waiting := r.dial().create("t", 1), r.dial()
	p := c.producer("job").send("t", "a")
	request := committedFetch("t", 0, 0)
	request.MaxWaitMillis = math.MaxInt32
	require.NoError(t, waiting.Send(request))
	untilEqual(t, 1, func() float64 { return r.metric("metaq_kafka_waiting_fetches") })
	p.commit()
	response, err := waiting.Receive(request)
	require.NoError(t, err)
	require.Equal(t, []string{"a"}, c.parse(response).values())
}

func TestANewProducerFencesTheOldOne(t *testing.T) {
	eachProtocol(t, func(t *testing.T, first kafkatest.Producer) {
		c := newRig(t, 1, nil).dial().create("t", 1)
		old := c.initialized(first)
		require.Zero(t, old.Epoch, "Flink looks for leftovers until it gets this epoch")
		old.send("t", "old").offset("g", "t", 1)
		next := c.initialized(first).send("t", "next")
		require.ErrorIs(t, old.Send(c.Conn, "t", 0, "zombie"), kerr.InvalidProducerEpoch)
		require.ErrorIs(t, kafkatest.CommitOffset(c.Conn, old.OffsetRequest("g", "t", 0, 1)), kerr.InvalidProducerEpoch)
		for _, err := range []error{old.AddPartition(c.Conn, "t", 0), old.AddGroup(c.Conn, "g"), old.End(c.Conn, true), old.End(c.Conn, false), old.Resume(c.Conn)} {
			require.ErrorIs(t, err, kerr.ProducerFenced)
		}
		next.commit()
		require.Equal(t, []string{"next"}, c.readCommitted("t", 0))
		require.EqualValues(t, 2, c.fetch("t", 0, 0).HighWatermark)
		require.Empty(t, c.committed("g"))
	})
}

// Flink restores a producer's ID and epoch from a checkpoint, and commits without knowing whether it has done so before.
func TestACommitCanBeRepeatedOverAnyConnection(t *testing.T) {
	eachProtocol(t, func(t *testing.T, first kafkatest.Producer) {
		r := newRig(t, 1, nil)
		c := r.dial().create("t", 1)
		checkpoint := c.initialized(first).send("t", "a").offset("g", "t", 1).Producer
		c.Close()
		r.restart(0)
		c = r.dial()
		require.Empty(t, c.readCommitted("t", 0))
		repeat := func() {
			for _, keepsEpoch := range []bool{first.KeepsEpoch, !first.KeepsEpoch} {
				restored := txnProducer{checkpoint, c}
				restored.KeepsEpoch = keepsEpoch
				restored.commit()
			}
		}
		repeat()
		require.Equal(t, map[string]int64{"t 0": 1}, c.committed("g"))
		require.Zero(t, c.commit(outside("g"), "t", 0, 0))
		r.restart(0)
		c = r.dial()
		repeat()
		next := c.initialized(first).send("t", "open")
		repeat()
		require.Equal(t, []string{"a"}, c.readCommitted("t", 0))
		require.Equal(t, map[string]int64{"t 0": 0}, c.committed("g"))
		next.abort()
	})
}

func TestDelayedRequestsDoNotReachTheNextTransaction(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 2)
	p := c.producer("job").send("t", "first")
	batch, abort, commit := p.ProduceRequest("t", 1, kafkatest.Values("late")), p.EndRequest(false), p.EndRequest(true)
	p.abort().send("t", "second")
	_, err := kafkatest.Store(c.Conn, batch)
	require.ErrorIs(t, err, kerr.InvalidProducerEpoch)
	for _, end := range []*kmsg.EndTxnRequest{abort, commit} {
		require.EqualValues(t, code.ProducerFenced, do[*kmsg.EndTxnResponse](c, end).ErrorCode)
	}
	require.Empty(t, c.readCommitted("t", 0))
	p.commit()
	require.Equal(t, []string{"second"}, c.readCommitted("t", 0))

	batch = p.ProduceRequest("t", 1, kafkatest.Values("overtaken"))
	p.abort()
	_, err = kafkatest.Store(c.Conn, batch)
	require.ErrorIs(t, err, kerr.InvalidProducerEpoch)
	require.Zero(t, c.fetch("t", 1, 0).HighWatermark)
}

func TestBadRequestsStoreNothingAndLeaveNothingOpen(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"max-transactional-ids": "2"})
	c := r.dial().create("t", 1)
	p := c.initialized(kafkatest.Producer{TransactionalID: "job", KeepsEpoch: true})
	stranger, unknown := p.Producer, p.Producer
	stranger.ID++
	unknown.TransactionalID = "unknown"
	unnamed := p.ProduceRequest("t", 0, kafkatest.Values("x"))
	unnamed.TransactionID = nil
	_, withoutID := kafkatest.Store(c.Conn, unnamed)
	c.producer("second")
	for name, check := range map[string]struct{ got, want error }{
		"a batch outside its transaction": {p.Send(c.Conn, "t", 0, "x"), kerr.TransactionAbortable},
		"offsets outside it":              {kafkatest.CommitOffset(c.Conn, p.OffsetRequest("g", "t", 0, 0)), kerr.TransactionAbortable},
		"a commit of nothing":             {p.End(c.Conn, true), kerr.InvalidTxnState},
		"an abort of nothing":             {p.End(c.Conn, false), kerr.InvalidTxnState},
		"no transactional ID":             {withoutID, kerr.TransactionalIDAuthorizationFailed},
		"another producer ID":             {stranger.AddPartition(c.Conn, "t", 0), kerr.InvalidProducerIDMapping},
		"an unknown transactional ID":     {unknown.End(c.Conn, true), kerr.InvalidProducerIDMapping},
		"an unknown partition":            {p.AddPartition(c.Conn, "t", 1), kerr.UnknownTopicOrPartition},
		"a long timeout":                  {(&kafkatest.Producer{TransactionalID: "job", Timeout: time.Hour + time.Millisecond}).Init(c.Conn), kerr.InvalidTransactionTimeout},
		"a negative timeout":              {(&kafkatest.Producer{TransactionalID: "job", Timeout: -time.Second}).Init(c.Conn), kerr.InvalidTransactionTimeout},
		"an empty ID":                     {new(kafkatest.Producer).Init(c.Conn), kerr.InvalidRequest},
		"a long ID":                       {(&kafkatest.Producer{TransactionalID: strings.Repeat("x", 1025)}).Init(c.Conn), kerr.InvalidRequest},
		"too many IDs":                    {(&kafkatest.Producer{TransactionalID: "third"}).Init(c.Conn), kerr.PolicyViolation},
	} {
		require.ErrorIs(t, check.got, check.want, name)
	}
	require.Zero(t, c.fetch("t", 0, 0).HighWatermark)
	require.Empty(t, r.openTransactions())
	require.InDelta(t, 2, r.metric("metaq_kafka_transactional_ids"), 0)

	p = c.producer("job").send("t", "a")
	plain := kafkatest.Values("x")
	plain.Producer, plain.Epoch, plain.Sequence = p.ID, p.Epoch, 1
	_, result := c.produce("t", 0, plain)
	require.Equal(t, code.InvalidTxnState, result)
	plain.Attributes = 0x30
	_, result = c.produce("t", 0, plain)
	require.Equal(t, code.InvalidRecord, result, "a control batch")
}

func TestATopicForbidsOrBoundsTransactions(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	set := func(name, value string) error {
		return r.api(http.MethodPatch, "/topics/t", manage.TopicChange{Attributes: map[string]string{name: value}}, nil)
	}
	p := c.initialized(kafkatest.Producer{TransactionalID: "job", Timeout: 2 * time.Minute})
	for value, text := range map[string]string{"off": "takes no transactions", "1m": "transaction.timeout.ms is 2m, and topic t allows 1m"} {
		require.NoError(t, set("transactions.max.time", value))
		err := p.Send(c.Conn, "t", 0, "x")
		require.ErrorIs(t, err, kerr.PolicyViolation)
		require.ErrorContains(t, err, text)
	}
	require.ErrorContains(t, set("transactions.max.time", "soon"), "a duration such as 1m, or off")
	require.NoError(t, set("transactions.max.time", "2m"))
	p.abort().send("t", "a").commit()
	require.NoError(t, set("dedup", "unique-key"))
	require.ErrorContains(t, p.Send(c.Conn, "t", 0, "x"), "deduplication")
	require.EqualValues(t, 1, c.fetch("t", 0, 0).HighWatermark)
}

func TestTheServerAbortsATransactionAndItsProducerGoesOn(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	slow := c.initialized(kafkatest.Producer{TransactionalID: "slow", Timeout: time.Millisecond, KeepsEpoch: true})
	require.NoError(t, slow.AddPartition(c.Conn, "t", 0))
	untilEqual(t, "CompleteAbort", func() string { return c.describe("slow").State })
	require.ErrorIs(t, slow.End(c.Conn, true), kerr.ProducerFenced)
	require.NoError(t, slow.Resume(c.Conn))
	require.InDelta(t, 1, r.metric(`metaq_kafka_transactions_ended_total{outcome="timed-out"}`), 0)

	p := c.producer("a/b c").send("t", "x", "y")
	c.send("t", 0, kafkatest.Values("plain"))
	open := r.openTransactions()
	require.Len(t, open, 1)
	require.Equal(t, kafkatxn.Transaction{ID: "a/b c", State: "open", Began: open[0].Began, Deadline: open[0].Began.Add(time.Hour), Messages: 2, Topics: []string{"t"}}, open[0])
	require.InDelta(t, 1, r.metric(`metaq_kafka_transactions_open{shard="broker-a"}`), 0)
	require.NoError(t, r.api(http.MethodPost, "/kafka-transactions/abort", kafkatxn.Ref{ID: "a/b c"}, nil))
	untilEqual(t, 0, func() int { return len(r.openTransactions()) })
	require.ErrorContains(t, r.api(http.MethodPost, "/kafka-transactions/abort", kafkatxn.Ref{ID: "a/b c"}, nil), "has no open transaction")
	require.ErrorContains(t, p.Send(c.Conn, "t", 0, "z"), "an operator has asked for that")
	require.ErrorIs(t, p.End(c.Conn, true), kerr.ProducerFenced)
	p.abort().send("t", "again").commit()
	require.Equal(t, []string{"plain", "again"}, c.readCommitted("t", 0))
}

func TestOffsetsTakeEffectWithTheCommit(t *testing.T) {
	eachProtocol(t, func(t *testing.T, first kafkatest.Producer) {
		c := newRig(t, 1, nil).dial().create("in", 1)
		c.send("in", 0, kafkatest.Values("a", "b", "c"))
		requireOffset := func(want int64, result code.Code) {
			t.Helper()
			offset, got := c.stableOffset("g", "in")
			require.Equal(t, []any{want, result}, []any{offset, got})
		}
		p := c.initialized(first).offset("g", "in", 1)
		requireOffset(-1, code.UnstableOffsetCommit)
		require.Empty(t, c.committed("g"))
		p.commit()
		requireOffset(1, code.None)
		p.offset("g", "in", 2).abort()
		requireOffset(1, code.None)

		m := c.join("g", "in")
		p.offset("g", "in", 2)
		for ref, want := range map[member]error{{"g", m.id, m.generation + 1}: kerr.IllegalGeneration, {"g", "zombie", m.generation}: kerr.UnknownMemberID, m: nil} {
			request := p.OffsetRequest("g", "in", 0, 3)
			request.MemberID, request.Generation = ref.id, ref.generation
			require.ErrorIs(t, kafkatest.CommitOffset(c.Conn, request), want)
		}
		p.commit()
		requireOffset(3, code.None)
	})
}

func TestAResetWinsOverAnOpenTransaction(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("in", 1)
	c.send("in", 0, kafkatest.Values("a", "b", "c"))
	m, p := c.join("g", "in"), c.producer("job")
	require.Zero(t, c.commit(m, "in", 0, 2))
	request := p.OffsetRequest("g", "in", 0, 3)
	request.MemberID, request.Generation = m.id, m.generation
	require.NoError(t, kafkatest.CommitOffset(c.Conn, request))
	require.NoError(t, r.api(http.MethodPost, "/groups/g/reset", map[string]any{"topic": "in", "to": "earliest"}, nil))
	untilEqual(t, code.UnknownMemberID, func() code.Code { return c.commit(m, "in", 0, 2) })
	c.join("g", "in")
	p.commit()
	require.Equal(t, map[string]int64{"in 0": 0}, c.committed("g"))
}

func TestTransactionsAndProducersAreListed(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t.x", 2)
	done, open := c.producer("done").send("t.x", "a").commit(), c.producer("open").send("t.x", "b", "c")
	c.producer("unused")
	list := func(change func(*kmsg.ListTransactionsRequest)) (ids []string) {
		request := kmsg.NewPtrListTransactionsRequest()
		change(request)
		for _, listed := range do[*kmsg.ListTransactionsResponse](c, request).TransactionStates {
			ids = append(ids, listed.TransactionalID+" "+listed.TransactionState)
		}
		return ids
	}
	require.Equal(t, []string{"done CompleteCommit", "open Ongoing", "unused Empty"}, list(func(*kmsg.ListTransactionsRequest) {}))
	require.Equal(t, []string{"open Ongoing"}, list(func(r *kmsg.ListTransactionsRequest) { r.StateFilters = []string{"Ongoing", "Other"} }))
	require.Equal(t, []string{"done CompleteCommit"}, list(func(r *kmsg.ListTransactionsRequest) { r.ProducerIDFilters = []int64{done.ID} }))
	require.Equal(t, []string{"unused Empty"}, list(func(r *kmsg.ListTransactionsRequest) { r.TransactionalIDPattern = new("un.*") }))

	described := c.describe("open")
	require.Equal(t, []any{"Ongoing", int32(3_600_000), open.ID, "t.x", []int32{0}},
		[]any{described.State, described.TimeoutMillis, described.ProducerID, described.Topics[0].Topic, described.Topics[0].Partitions})
	require.EqualValues(t, code.TransactionalIDNotFound, c.describe("unknown").ErrorCode)
	request := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t.x", Partitions: []int32{0, 1, 2}}}}
	partitions, got := do[*kmsg.DescribeProducersResponse](c, request).Topics[0].Partitions, map[int64][2]int64{}
	for _, p := range partitions[0].ActiveProducers {
		got[p.ProducerID] = [2]int64{int64(p.LastSequence), p.CurrentTxnStartOffset}
	}
	require.Equal(t, map[int64][2]int64{done.ID: {0, -1}, open.ID: {1, 1}}, got)
	require.Empty(t, partitions[1].ActiveProducers)
	require.EqualValues(t, code.UnknownTopicOrPartition, partitions[2].ErrorCode)
}

func TestATransactionalIDBelongsToItsUser(t *testing.T) {
	t.Parallel()
	s := newKeyedServer(t)
	type object = map[string]any
	publish := object{"resource": "Topic:t", "actions": []string{"Pub"}}
	ids := func(pattern, action, decision string) object {
		return object{"resource": "TransactionalId:" + pattern, "actions": []string{action}, "decision": decision}
	}
	for name, rules := range map[string][]object{
		"owner": {publish}, "other": {publish}, "heir": {publish, ids("job", "Update", "Allow")}, "idle": {},
		"confined": {publish, ids("*", "Pub", "Deny"), ids("own-*", "Pub", "Allow")},
	} {
		s.asRoot(http.MethodPost, "/services", object{"name": name, "secret": rootSecret, "rules": rules})
	}
	s.signedIn("root").create("t", 1)
	p, other := s.signedIn("owner").producer("job").send("t", "a"), s.signedIn("other")
	stolen := p.Producer
	for name, err := range map[string]error{
		"init": (&kafkatest.Producer{TransactionalID: "job"}).Init(other.Conn), "send": stolen.Send(other.Conn, "t", 0, "x"), "end": stolen.End(other.Conn, true),
		"no key": (&kafkatest.Producer{TransactionalID: "new"}).Init(s.dial().Conn), "no rule": (&kafkatest.Producer{TransactionalID: "new"}).Init(s.signedIn("idle").Conn),
		"denied": (&kafkatest.Producer{TransactionalID: "new"}).Init(s.signedIn("confined").Conn), "describe": kerr.ErrorForCode(other.describe("job").ErrorCode),
	} {
		require.ErrorIs(t, err, kerr.TransactionalIDAuthorizationFailed, name)
	}
	require.Empty(t, do[*kmsg.ListTransactionsResponse](other, kmsg.NewPtrListTransactionsRequest()).TransactionStates)
	require.Equal(t, "Ongoing", s.signedIn("root").describe("job").State)
	s.signedIn("confined").producer("own-1").send("t", "b").commit()
	s.signedIn("heir").producer("job").send("t", "c").commit()
	require.Equal(t, []string{"b", "c"}, s.signedIn("root").readCommitted("t", 0))
}

// until repeats a request at the current leader of a partition, or at the coordinator for -1, as a client does.
func (r *rig) until(topic string, partition int, f func(c conn) error) {
	r.t.Helper()
	testcluster.Until(r.t, func() error {
		c, _ := r.leader(topic, partition)
		defer c.Close()
		err := f(c)
		if refusal, ok := errors.AsType[*kerr.Error](err); ok && !refusal.Retriable {
			require.NoError(r.t, err)
		}
		return err
	})
}

func TestATransactionSpansShardsAndOutlastsItsCoordinator(t *testing.T) {
	eachProtocol(t, func(t *testing.T, p kafkatest.Producer) {
		r := newRig(t, 3, map[string]string{"shards": "3"})
		r.until("t", -1, func(c conn) error { return kerr.ErrorForCode(c.tryCreate("t", 3).ErrorCode) })
		r.until("t", -1, func(c conn) error { return p.Init(c.Conn) })
		send := func(value string, offset int64) {
			for partition := range int32(3) {
				r.until("t", -1, func(c conn) error { return p.AddPartition(c.Conn, "t", partition) })
				request := p.ProduceRequest("t", partition, kafkatest.Values(value))
				r.until("t", int(partition), func(c conn) error { _, err := kafkatest.Store(c.Conn, request); return err })
				r.until("t", -1, func(c conn) error {
					return kafkatest.CommitOffset(c.Conn, p.OffsetRequest("g", "t", partition, offset))
				})
			}
		}
		send("aborted", 1)
		r.until("t", -1, func(c conn) error { return p.End(c.Conn, false) })
		send("committed", 2)
		_, old := r.leader("t", -1)
		r.nodes[old].Kill(func() {})
		r.servers[old] = nil
		r.until("t", -1, func(c conn) error { return p.End(c.Conn, true) })
		for partition := range int32(3) {
			r.until("t", int(partition), func(c conn) error {
				if f := c.parse(do[*kmsg.FetchResponse](c, committedFetch("t", partition, 0))); fmt.Sprint(f.values()) != "[committed]" {
					return fmt.Errorf("partition %d has %v, with code %d", partition, f.values(), f.ErrorCode)
				}
				return nil
			})
		}
		c, _ := r.leader("t", -1)
		require.Equal(t, map[string]int64{"t 0": 2, "t 1": 2, "t 2": 2}, c.committed("g"))
	})
}

func TestABindingForwardsOnlyCommittedRecords(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1).create("copies", 1)
	require.NoError(t, r.api(http.MethodPost, "/bindings", map[string]any{"from": "t", "to": "copies"}, nil))
	await := func(want ...string) {
		require.Eventually(t, func() bool { return len(c.readCommitted("copies", 0)) >= len(want) }, time.Minute, 10*time.Millisecond)
		require.Equal(t, want, c.readCommitted("copies", 0))
	}
	c.send("t", 0, kafkatest.Values("before"))
	a, b := c.producer("a").send("t", "aborted"), c.producer("b").send("t", "committed")
	c.send("t", 0, kafkatest.Values("plain"))
	await("before")
	b.commit()
	a.abort()
	await("before", "committed", "plain")
}

// A newer leader may have committed a transaction, whose inputs a loop would process again from an old offset.
func TestALeaderThatIsCutOffReportsNoOffsets(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "1"})
	r.until("t", -1, func(c conn) error { return kerr.ErrorForCode(c.tryCreate("t", 1).ErrorCode) })
	fetch := func(c conn, stable bool) error {
		return kerr.ErrorForCode(do[*kmsg.OffsetFetchResponse](c, &kmsg.OffsetFetchRequest{
			Version: 7, Group: "g", RequireStable: stable, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}},
		}).ErrorCode)
	}
	for _, stable := range []bool{true, false} {
		r.until("t", -1, func(c conn) error { return fetch(c, stable) })
		c, old := r.leader("t", -1)
		r.nodes.Isolate(r.nodes[old])
		require.True(t, kerr.IsRetriable(fetch(c, stable)), "RequireStable=%v", stable)
		r.nodes.Heal(r.nodes[old])
		require.NoError(t, r.nodes.WaitHealthy())
	}
}

func TestAPurgeWaitsForAnOpenTransaction(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	p := c.producer("transfer").send("t", "debit")
	require.ErrorContains(t, r.api(http.MethodPost, "/topics/t/purge", nil, nil), "open Kafka transaction of transfer")
	p.send("t", "credit").commit()
	require.Equal(t, []string{"debit", "credit"}, c.readCommitted("t", 0))
	require.NoError(t, r.api(http.MethodPost, "/topics/t/purge", nil, nil))
	require.EqualValues(t, 2, c.fetch("t", 0, 2).LogStartOffset)
}
