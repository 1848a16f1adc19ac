package broker

import (
	"encoding/json"

	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/lifecycle/holding"
	"github.com/metaqio/metaq/internal/broker/lifecycle/retention"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Routes are the declared queue and the bindings of a topic.
type Routes = holding.Routes

// publishedHolders bounds [sample.HoldersFile].
const publishedHolders = 10

// assembleRetention connects retention with all that holds messages.
func (b *Broker) assembleRetention(o *Options) {
	src := holding.Sources{
		Store: b.store, Records: b.Records, Clients: b.Clients, Missed: b.Missed, FirstPopped: b.pops.FirstPopped, FirstNewLetters: b.letters.FirstNew,
		FirstAbandoned: func() []message.QueueOffset { return b.letters.FirstNew(letters.Abandoned) },
		Broadcast:      b.slowestBroadcaster, FolderFormat: o.FolderFormat,
	}
	if routes := o.Routes; routes != nil {
		src.Routes = func(topic string) Routes { return routes(b, topic) }
	}
	b.Holding = holding.New(src)
	b.retention = retention.New(b.store, b.Registry, b.Holding, b.Meters)
	b.retention.Size = func(topic string) int64 { return b.Sampler.Usage(topic)[0].Bytes }
	b.retention.ChosenPartitions = b.chosenPartitions
	b.retention.PublishHolders = func(list []sample.Holder) {
		if err := b.writeHolders(list); err != nil {
			b.store.Log.Debug("the list of holders for metaq doctor is not up to date", "error", err)
		}
	}
}

// sampleHolding adds the current counts of abandoned transactions and undelivered timers to the leader's latest measurements.
func (b *Broker) sampleHolding() sample.Holding {
	h := b.retention.Holding()
	if !b.Leader().Here {
		return h
	}
	h.Abandoned, h.Undelivered = b.Holding.Unclaimed(message.TopicTransactionStale), b.Holding.Unclaimed(message.TopicUndelivered)
	if h.Abandoned > 0 { // some behind the first new one may have been dealt with
		if set, err := b.letters.Read(letters.Abandoned); err == nil {
			h.Abandoned = set.Counts().New
		}
	}
	return h
}

// slowestBroadcaster is [holding.Sources.Broadcast].
func (b *Broker) slowestBroadcaster(name, topic string) func(*queue.Queue) message.QueueOffset {
	members, broadcast := b.pulling.LagMembers(name, topic)
	if !broadcast {
		return nil
	}
	return func(q *queue.Queue) message.QueueOffset { return pulling.Slowest(members, q).Consumed }
}

// writeHolders replaces the file, or removes it if nobody holds anything.
func (b *Broker) writeHolders(list []sample.Holder) error {
	if len(list) == 0 {
		return b.store.Shard.RemoveNote(sample.HoldersFile)
	}
	text, err := json.Marshal(list[:min(len(list), publishedHolders)])
	if err != nil {
		return err
	}
	return b.store.Shard.WriteNote(sample.HoldersFile, text)
}

// RetentionPolicy says how far retention waits for those who consume a topic.
func (b *Broker) RetentionPolicy(topic string) holding.Policy {
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	return b.Holding.PolicyOf(topic)
}

// CopiedBytes returns what the messages of this replica take beyond the log.
func (b *Broker) CopiedBytes() int64 { return b.retention.CopiedBytes() }

// Held describes what retention leaves, by the leader's latest measurements.
func (b *Broker) Held() sample.Holding { return b.retention.Holding() }
