package spooling

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Discarded says that an operator has removed a node although it had a spool, or might have had one.
type Discarded struct {
	Node     string    `json:"node"`
	Time     time.Time `json:"time"`
	Messages int64     `json:"messages,omitempty" doc:"In its files; absent if the node did not answer."`
}

// discardedTable is in the control shard, by node. Part of the on-disk format.
const discardedTable = records.Table[Discarded]("discarded-spools")

const discardedShown = 30 * 24 * time.Hour

// Waiting counts the messages in a node's files. known is false if the node does not answer and may have some.
func (s *Service) Waiting(ctx context.Context, node string) (messages int64, known bool) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	files, err := s.filesOf(ctx, node, s.opts.Nodes()[node])
	for _, f := range files {
		messages += f.Kept
	}
	if err == nil {
		return messages, true
	}
	topics, _, _ := s.catalog.Registry.Topics()
	return 0, !slices.ContainsFunc(topics, isAvailable)
}

func isAvailable(t entry.Topic) bool {
	for _, on := range t.Shards {
		if isAvailable(on) {
			return true
		}
	}
	return t.Attributes[sending.AttributeConsistency] == sending.Available
}

// Discard records the loss of a node's spool. It runs at the control shard's leader.
func (s *Service) Discard(ctx context.Context, node string, messages int64) error {
	s.opts.Log.Error("a node is removed with its spool: acknowledged messages may be lost, unless its data folder is salvaged", "node", node, "known_messages", messages)
	return s.catalog.Records.Write(ctx, discardedTable.Put(node, Discarded{node, s.catalog.Records.Now(), messages}))
}

func (s *Service) discarded() (list []Discarded) {
	for row := range discardedTable.Ascend(s.catalog.Records, "") {
		if s.catalog.Records.Now().Sub(row.Value.Time) < discardedShown {
			list = append(list, row.Value)
		}
	}
	return list
}
