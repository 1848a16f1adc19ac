package importer

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// job is one attempt at the work on one broker. It remembers only what spares the two sides requests.
type job struct {
	*Importer
	state  importing.Import
	broker *source.Broker
	report *reporter // nil if the job only reads

	shortRound time.Duration // see the constant

	runtime source.Runtime
	catalog source.Catalog
	topics  map[string]protocol.TopicConfig // that move

	defined  definitions.Set                         // what MetaQ was told last
	offsets  map[source.Subscription]map[int32]int64 // likewise
	users    []access.SourceUser                     // likewise
	copies   int                                     // requests with messages so far
	verified map[source.Queue]bool                   // its last copied message was compared since the broker's start
}

func (im *Importer) newJob(state importing.Import, r *reporter) *job {
	b := im.Source.Broker(state.Shard, state.Cluster, state.Address)
	return &job{Importer: im, state: state, broker: b, report: r, shortRound: shortRound, verified: map[source.Queue]bool{}}
}

func (j *job) post(ctx context.Context, route string, in, out any) error {
	return j.Target.Do(ctx, http.MethodPost, Path(j.state.Shard, route), in, out)
}

// change changes the import, and reads its state.
func (j *job) change(ctx context.Context, ch imports.ImportChange) error {
	var next importing.Import
	err := j.Target.Do(ctx, http.MethodPatch, Path(j.state.Shard, ""), ch, &next)
	if err == nil {
		j.state = next
	}
	return err
}

// registered is what the name servers say of a broker. It has no address if they know no master.
func (im *Importer) registered(ctx context.Context, name string) (*source.Broker, error) {
	brokers, err := im.Source.Brokers(ctx)
	if i := slices.IndexFunc(brokers, func(b *source.Broker) bool { return b.Name == name }); i >= 0 {
		return brokers[i], err
	}
	return &source.Broker{Name: name}, err
}

// followMaster records the address of a new master, and returns an error that restarts the job. From the switch on, MetaQ is the master
// itself and accepts no address.
func (j *job) followMaster(ctx context.Context) error {
	now, err := j.registered(ctx, j.state.Shard)
	if err != nil || now.Address == "" || now.Address == j.state.Address {
		return err
	}
	next := j.state.Source
	next.Address = now.Address
	if err := j.Target.Do(ctx, http.MethodPost, "/imports", imports.NewImport{Source: next}, &j.state); err != nil || j.state.Phase.Serves() {
		return err
	}
	return fmt.Errorf("the master is now %s", next.Address)
}

// readRuntime notices a restart of the broker, after which it may have other messages at the same offsets.
func (j *job) readRuntime(ctx context.Context) (err error) {
	before := j.runtime.Boot
	if j.runtime, err = j.broker.Runtime(ctx); j.runtime.Boot != before {
		clear(j.verified)
	}
	return err
}

func (j *job) readCatalog(ctx context.Context) (err error) {
	if j.catalog, err = j.broker.Catalog(ctx); err != nil {
		return err
	}
	j.topics = maps.Clone(j.catalog.Topics.TopicConfigTable)
	maps.DeleteFunc(j.topics, func(name string, _ protocol.TopicConfig) bool {
		return definitions.IsSystemTopic(name, j.broker.Name, j.broker.Cluster) || slices.Contains(j.state.Without, name)
	})
	return nil
}

func (j *job) moves(topic string) bool {
	_, ok := j.topics[topic]
	return ok
}

// groups are the broker's, without its own.
func (j *job) groups() (list []protocol.SubscriptionGroupConfig) {
	for name, g := range j.catalog.Groups.SubscriptionGroupTable {
		if !definitions.IsSystemGroup(name) {
			list = append(list, g)
		}
	}
	return list
}

func (j *job) groupNames() (names []string) {
	for _, g := range j.groups() {
		names = append(names, g.GroupName)
	}
	return names
}

// definitions describes the catalog for the shard.
func (j *job) definitions() (set definitions.Set) {
	for _, name := range slices.Sorted(maps.Keys(j.topics)) {
		settings := definitions.FromTopicConfig(new(j.topics[name]))
		set.Topics = append(set.Topics, definitions.Topic{Name: name, Shards: map[string]definitions.TopicSettings{j.state.Shard: settings}})
	}
	for _, topics := range j.catalog.Pop {
		maps.DeleteFunc(topics, func(topic string, _ int32) bool { return !j.moves(topic) })
	}
	set.Groups = definitions.FromGroups(&j.catalog.Groups, j.catalog.Pop, j.moves)
	return set
}

func (im *Importer) define(ctx context.Context, r definitions.Request) ([]definitions.Change, error) {
	var page manage.Page[definitions.Change]
	r.Whole, r.Discard = true, true // the target follows the source
	err := im.Target.Do(ctx, http.MethodPost, "/definitions", queryIf(r.DryRun, r), &page)
	return page.Items, err
}

// copyCatalog reads the broker's topics and groups, and the state of the import after them. So it never copies what a switch has changed on the source.
// Groups are the whole cluster's: they are only created, not changed, once any broker is being switched.
func (j *job) copyCatalog(ctx context.Context) error {
	if err := j.readCatalog(ctx); err != nil {
		return err
	}
	all, err := List(ctx, j.Target)
	if err != nil {
		return err
	}
	own := slices.IndexFunc(all, func(i importing.Import) bool { return i.Shard == j.state.Shard })
	if own < 0 {
		return finalf("the import was abandoned")
	}
	j.state = all[own]
	set := j.definitions()
	if !reflect.DeepEqual(set.Topics, j.defined.Topics) {
		if _, err := j.define(ctx, definitions.Request{Set: definitions.Set{Topics: set.Topics}, KeepExisting: j.state.Phase.Serves()}); err != nil {
			return err
		}
	}
	if !reflect.DeepEqual(set.Groups, j.defined.Groups) {
		switching := slices.ContainsFunc(all, func(i importing.Import) bool { return i.Phase != importing.Following })
		groups, err := j.withOtherBrokers(ctx, set.Groups)
		if err == nil {
			_, err = j.define(ctx, definitions.Request{Set: definitions.Set{Groups: groups}, KeepExisting: switching})
		}
		if err != nil {
			return err
		}
	}
	j.defined = set
	return nil
}

// withOtherBrokers adds what MetaQ's groups say of the topics that this broker does not have.
func (j *job) withOtherBrokers(ctx context.Context, groups []definitions.Group) ([]definitions.Group, error) {
	var stored definitions.Set
	err := j.Target.Do(ctx, http.MethodGet, "/definitions", nil, &stored)
	groups = slices.Clone(groups)
	for i := range groups {
		g := &groups[i]
		k, ok := slices.BinarySearchFunc(stored.Groups, g.Name, func(s definitions.Group, name string) int { return strings.Compare(s.Name, name) })
		if !ok {
			continue
		}
		other := stored.Groups[k]
		g.Forbidden = append(slices.DeleteFunc(other.Forbidden, j.moves), g.Forbidden...)
		maps.DeleteFunc(other.Pop, func(topic string, _ int32) bool { return j.moves(topic) })
		if len(other.Pop) > 0 {
			maps.Copy(other.Pop, g.Pop)
			g.Pop = other.Pop
		}
	}
	return groups, err
}

// bounds lists what the broker's queues have.
func (j *job) bounds(ctx context.Context) ([]*source.Range, error) {
	ranges, err := j.broker.Bounds(ctx, slices.Collect(maps.Keys(j.topics))...)
	for _, t := range j.topics {
		if err == nil && j.runtime.IsVersion4() {
			var more []*source.Range
			more, err = j.broker.DrainedBounds(ctx, &t)
			ranges = append(ranges, more...)
		}
	}
	for _, r := range ranges {
		r.Sparse = j.topics[r.Topic].Attributes[entry.AttributeCleanup] == entry.Compaction
	}
	return ranges, err
}

// contents lists what the shard's queues have.
func (j *job) contents(ctx context.Context) (queues map[source.Queue]importing.Queue, sealed bool, err error) {
	var c importing.Contents
	err = j.Target.Do(ctx, http.MethodGet, Path(j.state.Shard, "/queues"), nil, &c)
	queues = make(map[source.Queue]importing.Queue, len(c.Queues))
	for _, q := range c.Queues {
		queues[source.Queue{Topic: q.Topic, ID: q.ID}] = q
	}
	return queues, c.Sealed, err
}

// offsetsAtOnce bounds those of one request.
const offsetsAtOnce = 20_000

// putOffsets sends the offsets that move and differ from those sent before, and returns what differed in the shard.
func (j *job) putOffsets(ctx context.Context, all map[source.Subscription]map[int32]int64, dryRun bool) (changes []importing.OffsetChange, err error) {
	var list []importing.Offset
	for s, offsets := range all {
		t, moves := j.topics[s.Topic]
		if _, known := j.catalog.Groups.SubscriptionGroupTable[s.Group]; !moves || !known || definitions.IsSystemGroup(s.Group) {
			delete(all, s) // so that it counts as new if its topic or group appears
			continue
		}
		for id, offset := range offsets {
			if sent, ok := j.offsets[s][id]; (!ok || sent != offset) && offset >= 0 && id >= 0 && id < max(t.ReadQueueNums, t.WriteQueueNums) {
				list = append(list, importing.Offset{Group: s.Group, Place: importing.Place{Topic: s.Topic, Queue: id, Offset: offset}})
			}
		}
	}
	for part := range slices.Chunk(list, offsetsAtOnce) {
		var page manage.Page[importing.OffsetChange]
		if err := j.post(ctx, "/offsets", queryIf(dryRun, imports.ImportedOffsets{Offsets: part, DryRun: dryRun}), &page); err != nil {
			return nil, err
		}
		changes = append(changes, page.Items...)
	}
	j.offsets = all
	return changes, nil
}

// Some joins the first few names of a list.
func Some(names []string) string {
	const most = 10
	if len(names) > most {
		return strings.Join(names[:most], ", ") + " and " + strconv.Itoa(len(names)-most) + " more"
	}
	return strings.Join(names, ", ")
}
