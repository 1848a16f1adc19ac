package kafka

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

const (
	// firstVersionWithIDs is the version from which Produce and Fetch name topics by their IDs.
	firstVersionWithIDs = 13
	// catchUpTime bounds the delay that unknown IDs cause for the other topics of a request.
	catchUpTime = time.Second
)

// id returns Kafka's ID of the topic.
func (t *topic) id() [16]byte { return topicIdentity{t.Name, t.ID}.kafkaID() }

// topicIdentity tells a topic from the earlier and later ones of its name.
type topicIdentity struct {
	name string
	id   uint64
}

// kafkaID has to be the same in all releases, because their nodes share a cluster.
func (t topicIdentity) kafkaID() [16]byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %s", t.id, t.name))
	return [16]byte(sum[:])
}

// topicIndex finds the topics of this node's catalog by Kafka's IDs. The zero value is ready for use.
type topicIndex struct {
	mu     sync.RWMutex
	byID   map[[16]byte]topicIdentity
	byName map[string]uint64
	next   int64 // the first change of the catalog that the maps lack
}

// find reads the changes of the catalog only if the index lacks the ID, or has an outdated topic for it.
func (x *topicIndex) find(catalog gateway.Catalog, id [16]byte) (topicIdentity, bool) {
	x.mu.RLock()
	t, known := x.byID[id]
	x.mu.RUnlock()
	if known {
		if row, exists := catalog.Topic(t.name); exists && row.ID == t.id {
			return t, true
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.update(catalog)
	t, known = x.byID[id]
	return t, known
}

func (x *topicIndex) update(catalog gateway.Catalog) {
	names, next, complete := catalog.ChangedTopics(x.next)
	if x.byID == nil {
		x.byID, x.byName, complete = map[[16]byte]topicIdentity{}, map[string]uint64{}, false
	}
	x.next = next
	if !complete {
		for name := range x.byName {
			names = append(names, name)
		}
		for _, row := range catalog.Topics() {
			names = append(names, row.Name)
		}
	}
	for _, name := range names {
		row, exists := catalog.Topic(name)
		id, indexed := x.byName[name]
		if exists && indexed && id == row.ID {
			continue
		}
		if indexed {
			delete(x.byID, topicIdentity{name, id}.kafkaID())
			delete(x.byName, name)
		}
		if _, visible := kafkaTopic(name); exists && visible {
			t := topicIdentity{name, row.ID}
			x.byID[t.kafkaID()], x.byName[name] = t, row.ID
		}
	}
}

// identify returns the topic that has an ID. Some clients give a topic up after UNKNOWN_TOPIC_ID, so a node gives that answer only after it has
// caught up with the control shard's leader.
func (c *call) identify(id [16]byte) (topicIdentity, error) {
	t, known := c.server.topicIDs.find(c.server.catalog, id)
	if !known {
		if err := c.catchUp(); err != nil {
			return t, refusal.New(refusal.Unavailable, "this node does not know the ID of the topic, and may lack the latest topics: %v", err)
		}
		t, known = c.server.topicIDs.find(c.server.catalog, id)
	}
	if !known || c.server.opts.Manage.SystemTopics()(t.name) {
		return topicIdentity{}, code.UnknownTopicID
	}
	return t, nil
}

// catchUp waits, once in a request, until this node has all that the control shard has committed.
func (c *call) catchUp() error {
	if c.caughtUp == nil {
		ctx, cancel := context.WithTimeout(c.ctx, catchUpTime)
		defer cancel()
		c.caughtUp = new(c.server.opts.Manage.CatchUp(ctx, c.caller))
	}
	return *c.caughtUp
}

// visibleTopicName returns Kafka's name for an ID. The ID of a topic that the caller may not see counts as unknown.
func (c *call) visibleTopicName(id [16]byte) (string, error) {
	t, err := c.identify(id)
	if err != nil {
		return "", err
	}
	if !c.server.catalog.Permits(c.caller, admission.Lookup, admission.Topic.Named(t.name)) {
		return "", code.UnknownTopicID
	}
	kafka, _ := kafkaTopic(t.name)
	return kafka, nil
}

// admittedTopicByID is admittedTopic for an ID. As in Kafka, an unknown ID is reported to any caller, because rules are about names.
func (c *call) admittedTopicByID(id [16]byte, action admission.Action) topic {
	identity, err := c.identify(id)
	if err != nil {
		return topic{err: err}
	}
	kafka, _ := kafkaTopic(identity.name)
	t := c.admittedTopic(kafka, action)
	if t.missing() || t.err == nil && t.ID != identity.id { // it was deleted meanwhile
		return topic{err: code.UnknownTopicID}
	}
	return t
}

// findTopicOf is findTopic for Produce and Fetch, whose version decides between the name and the ID.
func (c *call) findTopicOf(version int16, kafka string, id [16]byte, action admission.Action) *topic {
	if version < firstVersionWithIDs {
		return c.findTopic(kafka, action)
	}
	t := c.admittedTopicByID(id, action)
	c.addTables(&t)
	return &t
}
