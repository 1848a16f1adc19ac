package kafka

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/kafka/batch"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
)

// From these versions on, a client follows KIP-890: its first batch or offset adds the partition or group, and each end raises its epoch.
const implicitProduceVersion, implicitOffsetsVersion, raisingEndVersion = 12, 5, 5

// From these versions on, a client knows the code TRANSACTION_ABORTABLE.
const abortableProduceVersion, abortableOffsetsVersion = 11, 4

// The feature by which clients learn that the server has KIP-890.
const transactionFeature, transactionLevel = "transaction.version", 2

// ofTransaction maps the refusals of the transaction coordinator.
var ofTransaction = dialect{code.TransactionalIDAuthorizationFailed, code.InvalidRequest, code.CoordinatorNotAvailable, map[refusal.Reason]code.Code{
	refusal.NotFound: code.InvalidProducerIDMapping, refusal.NoTransaction: code.InvalidTxnState, refusal.Conflict: code.InvalidProducerEpoch,
	refusal.MessageIllegal: code.InvalidCommitOffsetSize,
}}

// transactionError gives an error of the coordinator its code. Only newer versions of requests know the code for a fenced producer.
func transactionError(err error, knowsFenced bool) error {
	if err == nil {
		return nil
	}
	result, why := ofTransaction.codeOf(err), refusal.Of(err)
	switch {
	case errors.Is(err, shard.ErrOlderMember):
		result = code.UnsupportedVersion
	case why.Setting == kafkatxn.TimeoutSetting:
		result = code.InvalidTransactionTimeout
	case why.Reason == refusal.Busy:
		result = code.ConcurrentTransactions
	case result == code.InvalidProducerEpoch && knowsFenced:
		result = code.ProducerFenced
	}
	return refuse(result, "%v", err)
}

// orAbortable gives a batch or an offset outside its transaction the code with which newer clients abort instead of failing.
func orAbortable(err error, knowsAbortable bool) error {
	if knowsAbortable && errors.Is(err, code.InvalidTxnState) {
		return refuse(code.TransactionAbortable, "%v", err)
	}
	return err
}

// failTransaction is [call.fail] for an error of the coordinator.
func (c *call) failTransaction(err error, knowsFenced bool) int16 {
	return c.fail(ofTransaction, transactionError(err, knowsFenced))
}

// transactions returns the coordinator, if it runs on this node.
func (c *call) transactions() (*kafkatxn.Coordinator, error) {
	if coordinator := c.server.opts.Transactions.Coordinator(); coordinator != nil {
		return coordinator, nil
	}
	return nil, code.NotCoordinator
}

func (c *call) transactionRequest(id string, producer int64, epoch int16) kafkatxn.Request {
	return kafkatxn.Request{ID: id, Producer: kafkatxn.Producer{ID: producer, Epoch: epoch}, Caller: c.caller}
}

func (c *call) initProducerID(in *kmsg.InitProducerIDRequest, out *kmsg.InitProducerIDResponse) {
	var p kafkatxn.Producer
	if in.TransactionalID == nil {
		p.ID, out.ErrorCode = broker.NewProducerID(), c.fail(ofCluster, c.server.catalog.Admit(c.caller, admission.Connect, admission.Client.Any()))
	} else {
		var err error
		p, err = c.initTransactional(in)
		out.ErrorCode = c.failTransaction(err, in.Version >= 4)
	}
	out.ProducerID, out.ProducerEpoch = p.ID, p.Epoch
	if out.ErrorCode != 0 {
		out.ProducerID, out.ProducerEpoch = -1, -1
	}
}

func (c *call) initTransactional(in *kmsg.InitProducerIDRequest) (kafkatxn.Producer, error) {
	coordinator, err := c.transactions()
	if err != nil {
		return kafkatxn.Producer{}, err
	}
	if in.ProducerID < 0 != (in.ProducerEpoch < 0) {
		return kafkatxn.Producer{}, refuse(code.InvalidRequest, "the request has only one of a producer ID and an epoch")
	}
	return coordinator.Init(c.ctx, c.transactionRequest(*in.TransactionalID, in.ProducerID, in.ProducerEpoch), millis(in.TransactionTimeoutMillis))
}

// addPartitionsToTxn adds all partitions or none.
func (c *call) addPartitionsToTxn(in *kmsg.AddPartitionsToTxnRequest, out *kmsg.AddPartitionsToTxnResponse) {
	var valid []*int16
	shards, refused := map[string]bool{}, false
	for _, t := range in.Topics {
		answer, found := extend(&out.Topics), c.findTopic(t.Topic, admission.Send)
		answer.Topic, answer.Partitions = t.Topic, make([]kmsg.AddPartitionsToTxnResponseTopicPartition, len(t.Partitions))
		for i, partition := range t.Partitions {
			part := &answer.Partitions[i]
			at, err := c.locate(found, partition)
			part.Partition, part.ErrorCode, refused = partition, c.fail(ofOffset, err), refused || err != nil
			if err == nil {
				valid, shards[at.shard] = append(valid, &part.ErrorCode), true
			}
		}
	}
	result := int16(code.OperationNotAttempted)
	if !refused {
		result = c.addShards(c.transactionRequest(in.TransactionalID, in.ProducerID, in.ProducerEpoch), slices.Collect(maps.Keys(shards)), in.Version)
	}
	for _, errorCode := range valid {
		*errorCode = result
	}
}

// addOffsetsToTxn only begins the transaction, because the shards of the offsets are not known yet.
func (c *call) addOffsetsToTxn(in *kmsg.AddOffsetsToTxnRequest, out *kmsg.AddOffsetsToTxnResponse) {
	name, err := groupName(in.Group)
	if err == nil {
		err = c.server.catalog.Admit(c.caller, admission.Commit, admission.Group.Named(name))
	}
	out.ErrorCode = c.fail(ofGroup, err)
	if err == nil {
		out.ErrorCode = c.addShards(c.transactionRequest(in.TransactionalID, in.ProducerID, in.ProducerEpoch), nil, in.Version)
	}
}

func (c *call) addShards(r kafkatxn.Request, shards []string, version int16) int16 {
	coordinator, err := c.transactions()
	if err == nil {
		_, err = coordinator.AddShards(c.ctx, r, shards, false)
	}
	return c.failTransaction(err, version >= 2)
}

func (c *call) endTxn(in *kmsg.EndTxnRequest, out *kmsg.EndTxnResponse) {
	var next kafkatxn.Producer
	coordinator, err := c.transactions()
	if err == nil {
		next, err = coordinator.End(c.ctx, c.transactionRequest(in.TransactionalID, in.ProducerID, in.ProducerEpoch), in.Commit, in.Version >= raisingEndVersion)
	}
	out.ProducerID, out.ProducerEpoch, out.ErrorCode = next.ID, next.Epoch, c.failTransaction(err, in.Version >= 2)
	if err != nil {
		out.ProducerID, out.ProducerEpoch = -1, -1
	}
}

// joining finds the transactions of the batches in a Produce request. The partitions of one shard share a call to the coordinator.
type joining struct {
	id      *string
	version int16

	mu     sync.Mutex // guards joined
	joined map[joinKey]func() (entry.ProducerTransaction, error)
}

type joinKey struct {
	shard    string
	producer kafkatxn.Producer
}

// transactionOf returns the transaction of a batch for a shard, or nil if the batch is not transactional.
func (c *call) transactionOf(ctx context.Context, j *joining, shard string, n batch.Numbering) (*entry.ProducerTransaction, error) {
	if !n.Transactional {
		return nil, nil
	}
	if j.id == nil {
		return nil, refuse(code.TransactionalIDAuthorizationFailed, "the batch is transactional, and its request has no transactional ID")
	}
	r := c.transactionRequest(*j.id, n.Producer, n.Epoch)
	key := joinKey{shard, r.Producer}
	j.mu.Lock()
	if j.joined == nil {
		j.joined = map[joinKey]func() (entry.ProducerTransaction, error){}
	}
	join := j.joined[key]
	if join == nil {
		join = sync.OnceValues(func() (entry.ProducerTransaction, error) {
			return c.server.opts.Transactions.Join(ctx, r, shard, j.version < implicitProduceVersion)
		})
		j.joined[key] = join
	}
	j.mu.Unlock()
	txn, err := join()
	if ofTransaction.codeOf(err) == ofTransaction.unavailable { // the only code after which all producers repeat a batch
		return nil, refuse(code.NotEnoughReplicas, "%v", err)
	}
	return &txn, orAbortable(transactionError(err, false), j.version >= abortableProduceVersion)
}

// Evict has the members of a group read their offsets again, unless a member has left. It does nothing unless this node coordinates groups.
func (s *Server) Evict(group, member string) {
	if groups := s.coordinator.Load(); groups != nil {
		groups.Evict(group, member)
	}
}
