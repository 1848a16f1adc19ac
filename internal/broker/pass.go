package broker

import (
	"bytes"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/dedup"
	"github.com/metaqio/metaq/internal/view/group"
	"github.com/metaqio/metaq/internal/view/key"
	"github.com/metaqio/metaq/internal/view/offset"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/internal/view/topic"
	"github.com/metaqio/metaq/message"
)

// Pass is how one driver of connections uses the broker. It belongs to that driver.
type Pass struct {
	b     *Broker
	batch *shard.Batch // what this pass changes
	conf  *Config      // of this pass

	// What was looked up lately; void when the table of topics changes.
	known   map[string]*destination
	knownAt int64
	last    *destination
	// The offsets that were looked up last; void when the views are given back.
	lastPair  pair
	lastTable *offset.Table

	entries []queue.Entry // picked by the last Pull
	// What it picked them of, and for whom; for the meters.
	pickedOf  *topic.Topic
	pickedFor *group.Group
	// Whether that is a light queue, so that records get other offsets than they are stored with.
	pickedLight bool
	got         *got // counted last
	gots        map[[2]string]*got
	groupsAt    int64 // void when the table of groups changes, or that of topics

	looked  pull // the request of the last Pull
	scratch []byte
	props   []byte        // of a message that is committed
	run     []queue.Entry // whose records are in scratch
	scanned int           // bytes that the filters of this pass have looked at
	commits []pendingCommit
	items   [1]entry.QueueAt
	term    uint64   // see shard.Batch.Term
	endings []ending // of transactions, in the batch
	durable bool     // somebody is told that the commands of this pass are stored
	prompt  bool     // its commits may not come late: somebody waits for them, or there was no offset before
	waits   waitList
	// Those that the message at hand names.
	lightQueues []*queue.Queue
	lightsGone  int64 // known is void when a light queue is deleted

	command    entry.Pop // of the pop at hand
	popPlaces  []byte    // of its messages
	sparePops  []*Popped
	acks       []pendingAck // of this pass
	ackCommand entry.AckPops

	commitCommand entry.CommitOffsets
}

// destination is a topic as a send or a pull needs it.
type destination struct {
	name   []byte
	topic  *topic.Topic
	queues *queue.Topic
	odd    bool // sends to it are checked further: see oddDestination
	ruled  bool // it has rules
	rules  rules
	keys   key.Hash      // of its messages' keys
	lights bool          // its messages stand in the light queues that they name
	window *dedup.Window // nil: messages are stored as often as they are sent
}

// maxKnown bounds the memory of a driver's look-ups.
const maxKnown = 1024

// NewPass makes the pass of a driver; wake makes the driver run a pass soon, from any goroutine.
func (b *Broker) NewPass(wake func()) *Pass {
	p := &Pass{b: b, known: map[string]*destination{}, entries: make([]queue.Entry, 0, 64)}
	p.waits.wake = wake
	p.waits.next.Store(never)
	return p
}

// Begin begins a pass whose changes go into batch. Until End, views are held: do
// not block, and call nothing of the broker but the pass's methods.
func (p *Pass) Begin(batch *shard.Batch) {
	p.term = p.b.shard.LeadingTerm() // before the views
	p.b.shard.RLock()
	if p.b.unheard.Load() && p.b.unheard.Swap(false) {
		p.b.offsets.Forget()
	}
	p.batch, p.conf, p.scanned, p.lastTable = batch, p.b.conf.Load(), 0, nil
	batch.Epoch = p.b.windows.Epoch()
	if at, gone := p.b.topics.Changes(), p.b.queues.LightsGone(); at != p.knownAt || gone != p.lightsGone {
		clear(p.known)
		p.last, p.knownAt, p.lightsGone = nil, at, gone
		p.got, p.gots = nil, nil
	}
	if at := p.b.groups.Changes(); at != p.groupsAt {
		p.got, p.gots, p.groupsAt = nil, nil, at
	}
}

// End ends the pass and submits its batch, if there is anything in it; it says
// whether there was. The batch's Done is called in any case that there was.
func (p *Pass) End() (submitted bool) {
	b, full := p.Finish()
	if full {
		p.b.shard.Submit(b)
	}
	return full
}

// Finish ends the pass, and says whether there is anything in its batch: then that is to be submitted to the shard.
func (p *Pass) Finish() (b *shard.Batch, full bool) {
	p.flushCommits()
	p.flushAcks()
	p.flushEndings()
	b, p.batch = p.batch, nil
	p.b.shard.RUnlock()
	return b, !b.Empty()
}

// pause gives the views back without submitting anything. Begin takes the pass up again, with the same batch.
func (p *Pass) pause() {
	p.batch = nil
	p.b.shard.RUnlock()
}

// find looks up a topic; nil when there is none.
func (p *Pass) find(name []byte) *destination {
	if p.last != nil && bytes.Equal(p.last.name, name) {
		return p.last
	}
	d := p.known[string(name)]
	if d == nil {
		t := p.b.topicOf(name)
		if t == nil {
			return nil
		}
		if len(p.known) >= maxKnown {
			clear(p.known)
		}
		d = &destination{name: []byte(t.Name), topic: t, queues: p.b.queues.Topic(name), keys: key.Topic(name), window: p.b.windows.Of(name)}
		d.odd = t.Name[0] == '%' || sendForbidden(t.Name)
		d.lights = message.HasLights(t.Name)
		d.rules = rulesOf(t)
		d.ruled = d.rules != rules{}
		p.known[t.Name] = d
	}
	p.last = d
	return d
}
