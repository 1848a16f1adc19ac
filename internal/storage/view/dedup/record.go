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

// Traits are the properties of a message that decide whether it takes part in deduplication.
type Traits struct {
	Parked   bool // it lies in a topic for delayed messages
	Timed    bool // it has been there: TIMER_OUT_MS
	Delay    bool // it has a delay level
	Attempts int32
}

// Counts reports whether a message takes part in deduplication. Retries and the delivered copies of delayed messages do not.
func (t Traits) Counts() bool { return t.Attempts == 0 && (t.Parked || !t.Timed && !t.Delay) }

// origin is where a stored record was sent to.
type origin struct {
	topic   []byte
	queueID int32
	parked  bool
}

// parks reports whether delayed messages wait in a topic.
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

// match reports whether a record was sent to the window's topic with a key, what its sender is told, and its store time (ms).
func (w *Window) match(record, key []byte) (location shard.Location, stamp int64, ok bool) {
	var r message.Record
	if _, err := r.Parse(record); err != nil {
		return location, 0, false
	}
	o := originOf(&r)
	has, _ := message.Property(r.Properties, w.settings.Property)
	return shard.Location{Position: r.Position, Offset: r.QueueOffset, Queue: o.queueID}, r.StoreTime, string(o.topic) == w.topic && bytes.Equal(has, key)
}

// matchLive is match for a stored record, which must also still be in the window at now (ms).
func (w *Window) matchLive(record, key []byte, now int64) (shard.Location, bool) {
	location, stamp, ok := w.match(record, key)
	return location, ok && !w.over(location.Position, stamp, now)
}
