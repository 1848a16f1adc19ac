package clients

import (
	"sync"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// maxOrigins bounds the queues that a connection's Origins know.
const maxOrigins = 1 << 16

// GroupQueue is a queue as a group reads it.
type GroupQueue struct {
	Group, Topic string
	Queue        int32
}

// Origins records, for each queue that a client has pulled, the ID of the topic that the client's offset belongs to. It lives as long as
// the connection.
type Origins struct {
	mu  sync.Mutex // guards ids
	ids map[GroupQueue]uint64
}

// Check compares the ID that a queue's topic has now. former says that the client's offset is that of an earlier topic of the same name.
func (o *Origins) Check(q GroupQueue, topicID uint64) (known, former bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	storedID, known := o.ids[q]
	return known, known && entry.Recreated(storedID, topicID)
}

// Set records that the client's offset in a queue belongs to the topic with an ID.
func (o *Origins) Set(q GroupQueue, topicID uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ids == nil || len(o.ids) >= maxOrigins {
		o.ids = map[GroupQueue]uint64{}
	}
	o.ids[q] = topicID
}
