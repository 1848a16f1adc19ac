package spooled

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Service is the spooled messages of one shard. Its methods may block.
type Service struct {
	store    *store.Store
	registry *registry.Registry
	records  *records.Store
	sending  *sending.Service
	meters   *metrics.Meters
}

// New creates the service.
func New(st *store.Store, reg *registry.Registry, rec *records.Store, send *sending.Service, m *metrics.Meters) *Service {
	return &Service{st, reg, rec, send, m}
}

// Spool is the delivery progress of the messages that one node has spooled for one shard while it reached no leader. Its JSON is part of
// the on-disk format.
type Spool struct {
	ID        string    `json:"id"`
	Node      string    `json:"node"`
	Shard     string    `json:"shard"`
	Began     time.Time `json:"began" doc:"When the first message was kept."`
	Updated   time.Time `json:"updated,omitzero" doc:"When messages last reached the leader."`
	Kept      int64     `json:"kept" doc:"Messages that the node has synced to its disk."`
	Delivered int64     `json:"delivered" doc:"Those that have entered their topic, or were duplicates there."`
	Refused   int64     `json:"refused" doc:"Those that the leader has put into the topic %DLQ%METAQ_SPOOL instead."`
	Lost      int64     `json:"lost" doc:"Those in a damaged part of the node's file."`
	Refusals  []string  `json:"refusals,omitempty" doc:"The first different causes."`
	Salvaged  bool      `json:"salvaged,omitempty" doc:"The messages were read from the folder of a stopped node."`
}

// Next is the number of the first message that the shard has not dealt with.
func (s *Spool) Next() int64 { return s.Delivered + s.Refused + s.Lost }

// spools has the records by ID.
const spools = records.Table[Spool]("spools")

// Put is the change that stores the record.
func (s *Spool) Put() records.Change { return spools.Put(s.ID, *s) }

// RecordOf returns the record that a command of a log stores, if it is that of a spool.
func RecordOf(c *entry.PutRecord) (s Spool, ok bool) {
	ok = c.Table == string(spools) && json.Unmarshal([]byte(c.Value), &s) == nil && s.ID == c.Key
	return s, ok
}

// Progress returns the record of a spool. The control shard, whose service is catalog, has those of the shards that were removed.
func (s *Service) Progress(catalog *Service, id string) (_ Spool, known bool) {
	own, known := spools.Get(s.records, id)
	if inherited, ok := spools.Get(catalog.records, id); ok && inherited.Value.Next() > own.Value.Next() {
		return inherited.Value, true
	}
	return own.Value, known
}

// keptRecords is how many finished spools of a node a shard remembers.
const keptRecords = 20

// Spools lists the spools from which the shard has received messages.
func (s *Service) Spools() (list []Spool) {
	for row := range spools.Ascend(s.records, "") {
		list = append(list, row.Value)
	}
	return list
}

// outdated deletes the oldest records of a node that begins another spool for a shard. A node removes each file before it goes on, so no repeat
// needs them. A salvage removes no file, so its records stay.
func (s *Service) outdated(next *Spool) (changes []records.Change) {
	rows := slices.DeleteFunc(spools.WithPrefix(s.records, ""), func(r records.Row[Spool]) bool {
		old := &r.Value
		return old.Node != next.Node || old.Shard != next.Shard || old.Salvaged || old.Next() < old.Kept
	})
	slices.SortFunc(rows, func(a, b records.Row[Spool]) int { return cmp.Compare(b.Version, a.Version) })
	for _, row := range rows[min(len(rows), keptRecords-1):] {
		changes = append(changes, spools.Delete(row.Key))
	}
	return changes
}
