package importer

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/message"
)

// unmoved are settings of a broker with a value that keeps something from moving.
var unmoved = []struct {
	name, value, what string
	blocks            bool
}{
	{"enableLmq", "true", "light queues do not move, only the topics of their messages", false},
	{"aclEnable", "true", "the accounts of plain_acl.yml cannot be read over the network: import that file with `metaq access import` before the switch", false},
	{"fetchNamesrvAddrByAddressServer", "true", "its name servers cannot be listed, so make sure that --from names all", false},
	{"defaultMessageRequestMode", "POP", "MetaQ has no such default, so its push consumers pull unless their mode is set", false},
	{"popConsumerKVServiceEnable", "true", "its popped messages cannot be seen: switch with a --quiet that is longer than any invisible time", false},
	{"timerRocksDBEnable", "true", "the progress of timers in RocksDB cannot be read", true},
	{"transRocksDBEnable", "true", "transactions in RocksDB cannot be read", true},
}

// examine reads a broker, fills in its plan, and records what cannot be imported.
func (j *job) examine(ctx context.Context, p *BrokerPlan, f *Findings) (err error) {
	if p.settings, err = j.broker.Settings(ctx); err != nil {
		return err
	}
	if err := j.readRuntime(ctx); err != nil {
		return err
	}
	if err := j.readCatalog(ctx); err != nil {
		return err
	}
	p.set = j.definitions()
	p.Version, p.Topics, p.Groups, p.Bytes = j.runtime.Version, len(p.set.Topics), len(p.set.Groups), j.runtime.LogEnd-j.runtime.LogStart
	for _, s := range unmoved {
		say := f.remark
		if p.settings[s.name] == s.value {
			if s.blocks {
				say = f.block
			}
			say("%s has %s=%s: %s", p.Shard, s.name, s.value, s.what)
		}
	}
	for name := range j.catalog.Topics.TopicQueueMappingDetailMap {
		if j.moves(name) {
			f.block("topic %s is static, which MetaQ does not support: leave it behind with --without", name)
		}
	}
	for _, name := range p.Without {
		if _, has := j.catalog.Topics.TopicConfigTable[name]; has {
			p.left = append(p.left, name)
			f.remark("topic %s stays behind, and its clients fail from the switch on", name)
		}
	}
	if _, has := j.catalog.Topics.TopicConfigTable[message.TopicUndelivered]; has && !slices.Contains(p.Without, message.TopicUndelivered) {
		f.block("topic %s has the name of one of MetaQ's own: leave it behind with --without", message.TopicUndelivered)
	}
	if err := j.examineConsumers(ctx, p, f); err != nil {
		return err
	}
	if err := j.examineNameservers(ctx, p.settings["namesrvAddr"], f); err != nil {
		return err
	}
	if p.opens, err = j.examineAccess(ctx, p.settings, f); err != nil {
		return err
	}
	if p.Users, err = j.examineUsers(ctx, p.settings, f); err != nil {
		return err
	}
	if err := j.examineSystemTopics(ctx, f); err != nil {
		return err
	}
	return j.examineQueues(ctx, p, f)
}

// examineConsumers names those that would not follow the switch.
func (j *job) examineConsumers(ctx context.Context, p *BrokerPlan, f *Findings) error {
	if p.readsSlaves() {
		f.remark("%s has slaveReadEnable=true, which blocks its switch: consumers that read from a slave would stay there", p.Shard)
	}
	assigning, err := j.broker.AssigningGroups(ctx, j.groupNames())
	if len(assigning) > 0 {
		f.remark("%s: consumers with assigned queues may poll no routes, so restart those of these groups after its switch: %s", p.Shard, Some(assigning))
	}
	return err
}

// examineNameservers looks at those with which the shard will register. listed are those with which the broker does.
func (j *job) examineNameservers(ctx context.Context, listed string, f *Findings) error {
	j.findOtherNameservers(ctx, strings.FieldsFunc(listed, func(r rune) bool { return r == ';' || r == ' ' }), f)
	for _, address := range j.state.Nameservers {
		switch compares, err := j.Source.ComparesVersions(ctx, address); {
		case err != nil:
			f.block("the name server %s does not answer, and MetaQ has to register with all: %v", address, err)
		case !compares && !j.runtime.IsVersion4():
			f.block("the name server %s is of version 4, and would let the 5.x broker %s take its name back: upgrade it", address, j.state.Shard)
		}
	}
	return context.Cause(ctx)
}

// findOtherNameservers names those that would go on sending clients to the old broker. The broker and the operator may know a server by different
// addresses, so only those block that answer and are too many for that.
func (j *job) findOtherNameservers(ctx context.Context, listed []string, f *Findings) {
	given := j.state.Nameservers
	others, aliases := missingFrom(given, listed), missingFrom(listed, given)
	answering := slices.DeleteFunc(slices.Clone(others), func(address string) bool {
		_, err := j.Source.BrokersAt(ctx, address)
		return err != nil
	})
	const text = "%s also registers with %s, and the import has only the name servers %s: "
	switch shard := j.state.Shard; {
	case len(answering) > len(aliases):
		f.block(text+"give all to --from of check and follow, or take the others out of its namesrvAddr", shard, Some(others), Some(given))
	case len(others) > 0:
		f.remark(text+"add any that clients use to --from, unless it is there by another address", shard, Some(others), Some(given))
	}
}

// missingFrom returns those of some addresses that a list does not have, each once.
func missingFrom(list, addresses []string) []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(addresses))), func(a string) bool {
		return slices.ContainsFunc(list, func(b string) bool { return strings.EqualFold(a, b) })
	})
}

func (j *job) examineSystemTopics(ctx context.Context, f *Findings) error {
	ranges, err := j.broker.Bounds(ctx, message.TopicTrace, message.TopicTransactionStale, message.TopicBenchmark, j.broker.Name, j.broker.Cluster)
	for _, r := range ranges {
		if r.End > r.Next {
			f.remark("%s: the messages in %s do not move", j.state.Shard, r.Topic)
		}
	}
	return err
}

// examineQueues counts the messages, and tries to read one.
func (j *job) examineQueues(ctx context.Context, p *BrokerPlan, f *Findings) error {
	var copied map[source.Queue]importing.Queue
	if p.Phase != "" {
		copied, _, _ = j.contents(ctx) // an importer may have died before it added the shard
	}
	ranges, err := j.bounds(ctx)
	if err != nil {
		return err
	}
	if err := j.checkNoneLost(ctx, ranges, copied); errors.As(err, new(finalError)) {
		f.block("%s: %v", p.Shard, err)
	} else if err != nil {
		return err
	}
	ranges = slices.DeleteFunc(ranges, func(r *source.Range) bool { return r.Next == r.End })
	var first []*source.Range
	var deleted int64
	for _, r := range ranges {
		p.Messages, p.Lag = p.Messages+r.End-r.Next, p.Lag+max(r.End-max(r.Next, copied[r.Queue].End), 0)
		if !r.Sparse {
			deleted += max(copied[r.Queue].Min-r.Next, 0)
		}
		switch t := j.topics[r.Topic]; {
		case t.Perm&config.PermRead == 0:
			f.block("%s: topic %s has messages and is not readable: give it the permission 6, or leave it behind with --without", p.Shard, r.Topic)
		case r.ID >= t.ReadQueueNums:
			f.block("%s: topic %s has messages beyond its %d read queues: raise readQueueNums", p.Shard, r.Topic, t.ReadQueueNums)
		case first == nil:
			first = []*source.Range{{Queue: r.Queue, Next: r.End - 1, End: r.End, Sparse: true}}
		}
	}
	if deleted > 0 {
		f.remark("%s: MetaQ has deleted the copies of %d messages that the source still has: see retention-time and disk-max-use", p.Shard, deleted)
	}
	return j.broker.Read(ctx, first, source.Visitor{Message: func(*message.Record, []byte) error { return nil }})
}
