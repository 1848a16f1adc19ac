package importer

import (
	"slices"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/message"
)

// batchBytes is how many bytes of records go into a request. One more record fits.
const batchBytes = 2 << 20

// batcher sends records in order. It fills one request while the one before is under way.
type batcher struct {
	send func(records apiclient.Bytes, count int64) error

	records []byte
	spare   []byte // of the request before
	count   int64
	sent    chan error // has the outcome of the request under way; nil: there is none
}

// add takes the bytes of a record.
func (b *batcher) add(raw []byte) error {
	if b.records, b.count = append(b.records, raw...), b.count+1; len(b.records) < batchBytes {
		return nil
	}
	return b.start()
}

func (b *batcher) addRecord(rec *message.Record) error {
	if err := rec.Check(); err != nil {
		return finalf("message %d of queue %d of topic %s cannot move: %w", rec.QueueOffset, rec.QueueID, rec.Topic, err)
	}
	return b.add(message.AppendRecord(nil, rec))
}

func (b *batcher) start() error {
	if err := b.wait(); err != nil || len(b.records) == 0 {
		return err
	}
	records, count, sent := b.records, b.count, make(chan error, 1)
	b.records, b.spare, b.count, b.sent = slices.Grow(b.spare[:0], len(records)), records, 0, sent
	go func() { sent <- b.send(records, count) }()
	return nil
}

func (b *batcher) wait() (err error) {
	if b.sent != nil {
		err, b.sent = <-b.sent, nil
	}
	return err
}

// flush returns when all records are sent.
func (b *batcher) flush() error {
	if err := b.start(); err != nil {
		return err
	}
	return b.wait()
}

// batched runs fill with a batcher, and returns when no request is under way.
func batched(send func(apiclient.Bytes, int64) error, fill func(*batcher) error) error {
	b := &batcher{send: send}
	if err := fill(b); err != nil {
		_ = b.wait() // the first error counts
		return err
	}
	return b.flush()
}
