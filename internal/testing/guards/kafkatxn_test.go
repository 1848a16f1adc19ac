package guards

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// bare turns a refusal of a [kafkatest.Producer] into a [codeError].
func bare(err error) (string, error) {
	if refused, ok := errors.AsType[*kerr.Error](err); ok {
		return "", codeError{code.Code(refused.Code)}
	}
	return "", err
}

func (k kafkaConn) initProducer() (string, error) {
	k.transactional = &kafkatest.Producer{TransactionalID: k.name}
	return bare(k.transactional.Init(k.Conn))
}

// openTransaction stores the cell's message in a transaction.
func (c *cell) openTransaction(as credential) (string, error) {
	if _, err := c.overKafka(c.coordinator, as, kafkaConn.initProducer); err != nil {
		return "", err
	}
	return c.overKafka(c.kafkaLeader, as, func(k kafkaConn) (string, error) {
		return k.store(k.transactional.ProduceRequest(k.name, k.partition, k.batch()))
	})
}

func openedByRoot(c *cell) { c.must(c.openTransaction(root)) }

// openedByUser leaves the transaction to root if the cell's user may not open it.
func openedByUser(c *cell) {
	if _, err := c.openTransaction(c.as); err != nil {
		openedByRoot(c)
	}
}

func (c *cell) commitTransaction() (string, error) {
	return c.overKafka(c.coordinator, c.as, func(k kafkaConn) (string, error) { return bare(k.transactional.End(k.Conn, true)) })
}

func produceAndCommit(c *cell) (string, error) {
	if _, err := c.openTransaction(c.as); err != nil {
		return "", err
	}
	return c.commitTransaction()
}

func (k kafkaConn) commitInTransaction() (string, error) {
	if _, err := k.initProducer(); err != nil {
		return "", err
	}
	if err := kafkatest.CommitOffset(k.Conn, k.transactional.OffsetRequest(k.name, k.name, k.partition, 1)); err != nil {
		return bare(err)
	}
	return k.commitTransaction()
}
