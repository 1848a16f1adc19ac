package registry

import (
	"context"
	"errors"
	"slices"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Names that are always there; see RocketMQ's TopicConfigManager.
const (
	toolsGroup        = "TOOLS_CONSUMER"
	traceTopicPrefix  = "rmq_sys_TRACE_DATA_"
	benchmarkQueues   = 1024
	clusterQueues     = 16
	reviveQueues      = 8
	permTemplate      = 7
	permTemplateNoUse = 1
)

var systemGroups = []string{
	toolsGroup, "FILTERSRV_CONSUMER", "SELF_TEST_C_GROUP", "CID_ONS-HTTP-PROXY", "CID_ONSAPI_PULL", "CID_ONSAPI_PERMISSION", "CID_ONSAPI_OWNER",
}

func systemTopics(c *config.Config) []entry.Topic {
	rw := func(name string, queues, perm int32) entry.Topic {
		return entry.Topic{Name: name, ReadQueues: queues, WriteQueues: queues, Perm: perm}
	}
	auto := int32(permTemplate)
	if !c.AutoCreateTopics {
		auto = config.PermReadWrite
	}
	return []entry.Topic{
		rw(message.TopicAutoCreate, c.DefaultQueues, auto),
		rw(message.TopicSelfTest, 1, config.PermReadWrite),
		rw(message.TopicBenchmark, benchmarkQueues, config.PermReadWrite),
		rw(c.Cluster, clusterQueues, permTemplate),
		rw(c.Name, 1, permTemplate),
		rw(message.TopicOffsetMoved, 1, config.PermReadWrite),
		rw(message.TopicSchedule, int32(len(c.DelayLevels)), config.PermReadWrite),
		rw(message.TopicTrace, 1, config.PermReadWrite),
		rw(traceTopicPrefix+c.Region, 1, config.PermReadWrite),
		rw(message.ReplyTopic(c.Cluster), 1, config.PermReadWrite),
		rw(message.SystemTopicPrefix+"REVIVE_LOG_"+c.Cluster, reviveQueues, config.PermReadWrite),
		rw(message.SystemTopicPrefix+"SYNC_BROKER_MEMBER_"+c.Name, 1, permTemplateNoUse),
		rw(message.TopicHalf, 1, config.PermReadWrite),
		rw(message.TopicHalfOp, 1, config.PermReadWrite),
		rw(message.TopicTransactionStale, 1, config.PermReadWrite),
		rw(message.TopicTimer, 1, config.PermReadWrite),
	}
}

// EnsureSystem creates the missing system topics and groups. A disk that refuses writes is not an error, because retention's disk watcher
// tries again later.
func (reg *Registry) EnsureSystem(ctx context.Context) error {
	if err := reg.MakeSystem(ctx); !errors.Is(err, shard.ErrFull) {
		return err
	}
	return nil
}

func (reg *Registry) MakeSystem(ctx context.Context) error {
	reg.store.Shard.RLock()
	missing := reg.addMissingQueues()
	for _, t := range systemTopics(reg.store.Config()) {
		old := reg.store.Topics.Get([]byte(t.Name))
		if old == nil || t.Name == message.TopicAutoCreate && !old.Equal(&t) || old.WriteQueues < t.WriteQueues {
			missing = append(missing, &entry.PutTopic{Topic: t, Actor: entry.ActorStart})
		}
	}
	for _, name := range systemGroups {
		if reg.store.Groups.Get([]byte(name)) == nil {
			missing = append(missing, &entry.PutGroup{Group: entry.DefaultGroup(name), Actor: entry.ActorStart})
		}
	}
	reg.store.Shard.RUnlock()
	for some := range slices.Chunk(missing, groupsAtOnce) {
		if err := reg.store.CopyAll(ctx, some...); err != nil { // without IDs, because each shard makes them by itself
			return err
		}
	}
	return nil
}
