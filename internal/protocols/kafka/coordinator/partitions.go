package coordinator

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// TopicID is Kafka's ID of a topic. A topic that is created again has another ID.
type TopicID [16]byte

// MarshalText implements [encoding.TextMarshaler].
func (id TopicID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (id *TopicID) UnmarshalText(text []byte) error {
	if len(text) != hex.EncodedLen(len(id)) {
		return fmt.Errorf("the ID of a topic has %d characters, not %d", len(text), hex.EncodedLen(len(id)))
	}
	_, err := hex.Decode(id[:], text)
	return err
}

// Topic is what an assignor has to know of a topic.
type Topic struct {
	ID         TopicID
	Partitions int32
}

// Partition is a partition of a topic.
type Partition struct {
	Topic TopicID
	Index int32
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
}

// Grants has the partitions of a member, each with the epoch in which the member got the partition. Part of the on-disk format.
type Grants map[Partition]int32

func (g Grants) has(p Partition) bool {
	_, ok := g[p]
	return ok
}

// Sorted lists the partitions by topic and index.
func (g Grants) Sorted() []Partition { return slices.SortedFunc(maps.Keys(g), comparePartitions) }

// MarshalJSON implements [json.Marshaler]. The indexes are listed by topic and epoch, so that thousands fit into a record.
func (g Grants) MarshalJSON() ([]byte, error) {
	nested := map[TopicID]map[int32][]int32{}
	for _, p := range g.Sorted() {
		if nested[p.Topic] == nil {
			nested[p.Topic] = map[int32][]int32{}
		}
		nested[p.Topic][g[p]] = append(nested[p.Topic][g[p]], p.Index)
	}
	return json.Marshal(nested)
}

// UnmarshalJSON implements [json.Unmarshaler].
func (g *Grants) UnmarshalJSON(data []byte) error {
	var nested map[TopicID]map[int32][]int32
	if err := json.Unmarshal(data, &nested); err != nil {
		return err
	}
	*g = Grants{}
	for topic, epochs := range nested {
		for epoch, indexes := range epochs {
			for _, index := range indexes {
				(*g)[Partition{topic, index}] = epoch
			}
		}
	}
	return nil
}
