package orderkey

import (
	"encoding/json"
	"fmt"

	"github.com/metaqio/metaq/message"
)

// Layout says how the keys of a topic map to its queues. The zero value is that of most topics. Part of the on-disk format.
type Layout struct {
	Partitioner Partitioner `json:"partitioner,omitempty"` // empty unless it is one of Kafka's
	Partitions  Queues      `json:"partitions,omitempty"`  // in the order of their numbers; only with such a partitioner
	ByKeys      bool        `json:"by_keys,omitempty"`     // the property KEYS stands in for a missing order key
}

// ParseLayout reads the result of [Layout.Text].
func ParseLayout(text []byte) (l Layout, err error) {
	if len(text) == 0 {
		return l, nil
	}
	if err := json.Unmarshal(text, &l); err != nil {
		return Layout{}, fmt.Errorf("read the layout of a topic's keys: %w", err)
	}
	if l.Partitioner != "" && !l.Partitioner.IsKafkas() {
		return Layout{}, fmt.Errorf("the topic has the partitioner %.50q, which needs a newer client", l.Partitioner)
	}
	return l, nil
}

// Text returns the layout as a server tells it to its clients; nothing for the zero value.
func (l *Layout) Text() string {
	if l.Partitioner == "" && !l.ByKeys {
		return ""
	}
	text, _ := json.Marshal(l) //nolint:errchkjson // it has only strings, numbers and a flag
	return string(text)
}

// KeyOf returns the key that chooses the queue of a message with some properties; nothing if any queue will do.
func (l *Layout) KeyOf(properties []byte) []byte {
	key, _ := message.Property(properties, message.PropertyShardingKey)
	if len(key) == 0 && l.ByKeys {
		key, _ = message.Property(properties, message.PropertyKeys)
	}
	return key
}

// Index returns the index of a key's queue among the queues that take messages. That list is not empty, and is sorted by shard and ID.
func (l *Layout) Index(key []byte, writable Queues) int {
	return l.choose(writable, func(count int) int { return l.Partitioner.Index(key, count) })
}

// IndexOfNumber is Index for a key whose hash is a number, which is not negative.
func (l *Layout) IndexOfNumber(number int64, writable Queues) int {
	return l.choose(writable, func(count int) int { return int(number % int64(count)) })
}

// choose prefers the partition. One that takes no messages, as during a resize, leaves its keys to the others.
func (l *Layout) choose(writable Queues, indexAmong func(count int) int) int {
	if count := l.Partitions.Len(); count > 0 {
		if index, ok := writable.Index(l.Partitions.At(indexAmong(count))); ok {
			return index
		}
	}
	return indexAmong(writable.Len())
}

// Numbered returns the queues among which the partitioner chooses.
func (l *Layout) Numbered(writable Queues) Queues {
	if len(l.Partitions) > 0 {
		return l.Partitions
	}
	return writable
}
