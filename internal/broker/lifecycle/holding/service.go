package holding

import (
	"sync/atomic"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/missed"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Sources are what a [Service] reads. The functions may be nil.
type Sources struct {
	Store   *store.Store
	Records *records.Store
	Clients *clients.Table
	Missed  *missed.Ledger

	// FirstPopped gives the first message of a queue that a group has popped and not finished, or an offset behind the queue. It is called
	// under the state lock.
	FirstPopped func(group, topic string, queue int32) message.QueueOffset
	// Broadcast returns nil unless connected broadcast members consume under a name. Its result gives the position of the slowest one, which
	// is negative if none is known. Both are called under the state lock.
	Broadcast func(name, topic string) func(*queue.Queue) message.QueueOffset
	// FirstNewLetters gives by queue the first of a group's dead letters that is neither sent again nor dismissed.
	FirstNewLetters func(group string) []message.QueueOffset
	// FirstAbandoned is the same for the abandoned transactions. It may be nil.
	FirstAbandoned func() []message.QueueOffset
	// Routes tells what the control shard has for a topic.
	Routes func(topic string) Routes
	// FolderFormat is the data format that the folder has already.
	FolderFormat func() int
}

// Routes are the declared queue and the bindings of a topic.
type Routes struct {
	Queue   bool // the topic is that of a declared queue, whose group has the topic's name
	Adopted bool // the topic was there before its queue
	// Bindings has, by name and then by queue, the first offset that a new leader would forward. A queue that is missing counts as 0.
	Bindings map[string][]message.QueueOffset
}

// Service finds the holders of a shard. It is safe for concurrent use.
type Service struct {
	src    Sources
	store  *store.Store
	opened message.Position // the end of the log at the start

	readers atomic.Pointer[map[string][]string] // see FindReaders
	report  atomic.Pointer[Report]
}

// New creates the service.
func New(src Sources) *Service {
	s := &Service{src: src, store: src.Store, opened: src.Store.Shard.Log().Tail()}
	s.readers.Store(new(map[string][]string))
	s.report.Store(new(Report))
	return s
}
