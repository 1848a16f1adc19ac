package sending

import (
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/message"
)

// LargeBody is the size in bytes that bodies should not exceed. Larger ones are accepted, and counted for their topic.
const LargeBody = 16 << 10

// sendLarge is the rest of Send for a request with more than LargeBody bytes.
func (p *Pass) sendLarge(r *Request, d *destination, queueID int32) (t Ticket, err error) {
	if r.Batch {
		t, err = p.sendBatch(r, d, queueID)
	} else {
		t, err = p.sendOne(r, d, queueID)
	}
	if err != nil || r.internal || r.Reconsumed > 0 || d.trial || r.Merged { // a copy was counted when its original was sent; only small ones are merged
		return t, err
	}
	if !r.Batch {
		p.countLargeBody(d, len(r.Body))
		return t, nil
	}
	members := message.NewBatchReader(r.Body)
	for _, body, _, ok := members.Next(); ok; _, body, _, ok = members.Next() {
		p.countLargeBody(d, len(body))
	}
	return t, nil
}

func (p *Pass) countLargeBody(d *destination, size int) {
	if size > LargeBody {
		p.meters.Warn(d.queues, sample.SendWarnings{LargeBodies: 1, LargestBody: int64(size)})
	}
}
