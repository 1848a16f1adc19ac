package dedup

import (
	"bytes"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Hash stands for a key. It is part of the on-disk format.
func Hash(key []byte) uint64 { return xxhash.Sum64(key) }

// Traits are what tells whether a message counts.
type Traits struct {
	Parked   bool // it lies in a topic for delayed messages
	Timed    bool // it has been there: TIMER_OUT_MS
	Delay    bool // it has a delay level
	Attempts int32
}

// Counts says whether a message counts: it is not the delivered copy of one that did, and no retry.
func (t Traits) Counts() bool { return t.Attempts == 0 && (t.Parked || !t.Timed && !t.Delay) }

// origin is where a stored record was sent to.
type origin struct {
	topic   []byte
	queueID int32
	parked  bool
}

// parks says whether delayed messages wait in a topic.
func parks(topic []byte) bool {
	return string(topic) == message.TopicSchedule || string(topic) == message.TopicTimer
}

// originOf finds it. Half messages have none that counts: their commit does.
func originOf(r *message.Record) origin {
	if parks(r.Topic) {
		topic, _ := message.Property(r.Properties, message.PropertyRealTopic)
		id, _ := message.Property(r.Properties, message.PropertyRealQueueID)
		queueID, _ := strconv.ParseInt(string(id), 10, 32)
		return origin{topic, int32(queueID), true}
	}
	return origin{topic: r.Topic, queueID: r.QueueID}
}

// counts is Traits.Counts for a stored record.
func (o *origin) counts(r *message.Record) bool {
	t := Traits{Parked: o.parked, Attempts: r.ReconsumeTimes}
	if !t.Parked {
		_, t.Timed = message.Property(r.Properties, message.PropertyTimerOutMs)
		level, _ := message.Property(r.Properties, message.PropertyDelayLevel)
		n, _ := strconv.ParseInt(string(level), 10, 32)
		t.Delay = n > 0
	}
	return t.Counts()
}

// match says whether a record was sent to the window's topic with a key, what its sender is told, and its store time (ms).
func (w *Window) match(record, key []byte) (place shard.Place, stamp int64, ok bool) {
	var r message.Record
	if _, err := r.Parse(record); err != nil {
		return place, 0, false
	}
	o := originOf(&r)
	has, _ := message.Property(r.Properties, w.settings.Property)
	return shard.Place{Position: r.Position, Offset: r.QueueOffset, Queue: o.queueID}, r.StoreTime, string(o.topic) == w.topic && bytes.Equal(has, key)
}

// holds is match for a stored record, which has to be in the window at a time (ms).
func (w *Window) holds(record, key []byte, now int64) (shard.Place, bool) {
	place, stamp, ok := w.match(record, key)
	return place, ok && !w.over(place.Position, stamp, now)
}
