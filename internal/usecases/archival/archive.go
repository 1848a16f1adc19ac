package archival

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Space is the storage space that messages use.
type Space struct {
	DiskBytes     int64 `json:"disk_bytes" doc:"On each replica, in all shards together. Topics share the log, so that of a topic is an estimate."`
	ArchiveBytes  int64 `json:"archive_bytes"`
	Objects       int64 `json:"objects" doc:"In the archive, without expired ones."`
	RetainedBytes int64 `json:"retained_bytes" doc:"The part of disk_bytes that lies beyond the log."`
}

func (s *Space) add(o Space) {
	s.DiskBytes, s.ArchiveBytes, s.Objects = s.DiskBytes+o.DiskBytes, s.ArchiveBytes+o.ArchiveBytes, s.Objects+o.Objects
	s.RetainedBytes += o.RetainedBytes
}

// ArchiveStatus is the status of a cluster's archive.
type ArchiveStatus struct {
	Address string `json:"address,omitempty" doc:"Absent if the setting archive is empty."`
	Space
	Shards  []ShardArchive `json:"shards"`
	Owners  []OwnerSpace   `json:"owners" doc:"The largest first. Topics without an owner have the empty name."`
	Missing []string       `json:"missing,omitempty" doc:"Shards that did not answer."`
}

// ShardArchive is the status of a shard's archive.
type ShardArchive struct {
	Shard string `json:"shard"`
	Space
	LogBytes       int64   `json:"log_bytes" doc:"What the log would take without compression."`
	Expired        int64   `json:"expired_objects" doc:"Objects that are deleted when archive-grace is over."`
	WaitingSeconds float64 `json:"waiting_seconds" doc:"Since the oldest segment with messages to upload was filled."`
	Holds          bool    `json:"holds_log,omitempty" doc:"Segments that are due stay, because the archive lacks their messages."`
	Unowned        bool    `json:"unowned,omitempty" doc:"The shard deletes no object until an operator claims or disowns the archive."`
	Problem        string  `json:"problem,omitempty" doc:"Why the last upload, deletion or read has failed."`
}

// OwnerSpace is the space of an owner's topics.
type OwnerSpace struct {
	Owner  string `json:"owner"`
	Topics int    `json:"topics"`
	Space
}

// TopicSpace is the space of a topic.
type TopicSpace struct {
	Topic           string `json:"topic"`
	Owner           string `json:"owner,omitempty"`
	Retention       string `json:"retention,omitempty" doc:"Its attribute retention.time."`
	Compacted       bool   `json:"compacted,omitempty"`
	KeepsUnconsumed bool   `json:"keeps_unconsumed,omitempty" doc:"Its attribute retention.unconsumed is keep."`
	Archived        bool   `json:"archived,omitempty" doc:"It is uploaded to the archive, or still has objects."`
	Space
	Bytes     int64     `json:"bytes" doc:"Of its messages in the log, before compression. disk_bytes assumes that all topics of a shard compress alike."`
	Inherited int64     `json:"inherited_objects,omitempty" doc:"Objects of the cluster that this one is a restored copy of. They are never deleted from here."`
	Oldest    time.Time `json:"oldest,omitzero" doc:"The store time of the first message in the archive."`
}

type shardSpace struct {
	ShardArchive
	Topics []TopicSpace
	Newest string
}

var spaceOp = manage.DefineRead("archive-status", func(ctx context.Context, s manage.Shard, _ struct{}) (out shardSpace, _ error) {
	stored, err := s.Archive.Topics()
	if err != nil {
		return out, err
	}
	h := s.Archive.Health()
	out.ShardArchive = ShardArchive{
		Shard: s.Name, Space: Space{ArchiveBytes: h.Bytes, Objects: h.Objects}, Expired: h.Expired, WaitingSeconds: h.Waiting.Seconds(),
		Holds: h.Holds, Unowned: h.Unowned, Problem: h.Problem,
	}
	for _, segment := range s.Shard().Log().Segments() {
		out.LogBytes, out.DiskBytes = out.LogBytes+segment.Used, out.DiskBytes+min(segment.DiskBytes, segment.Used)
	}
	out.addTopics(s, s.Sampler.Recent(ctx).Topics)
	for _, t := range stored {
		one := TopicSpace{Topic: t.Topic, Archived: true, Space: Space{ArchiveBytes: t.Bytes, Objects: t.Objects}, Inherited: t.Inherited}
		if t.Objects > 0 {
			one.Oldest = time.UnixMilli(t.Oldest).UTC()
		}
		out.Topics = append(out.Topics, one)
	}
	out.Newest = s.Archive.Newest()
	return out, nil
})

// addTopics divides the log among the topics, and adds what they have beyond it.
func (out *shardSpace) addTopics(s manage.Shard, topics []sample.Topic) {
	spaces, records := make([]sample.RetainedSpace, len(topics)), int64(0)
	for i := range topics {
		var retained bool
		if spaces[i], retained = s.RetainedSpace(topics[i].Name); !retained || spaces[i].Stored == 0 {
			spaces[i].Logged = topics[i].Size.Bytes
		}
		records += spaces[i].Logged
	}
	// Records count with their classic size, and the log also has commands and deleted topics.
	share := float64(out.DiskBytes) / float64(max(records, out.LogBytes, 1))
	for i, space := range spaces {
		if space.Logged+space.Stored > 0 {
			out.Topics = append(out.Topics, TopicSpace{
				Topic: topics[i].Name, Bytes: space.Logged, Space: Space{DiskBytes: int64(share*float64(space.Logged)) + space.Stored, RetainedBytes: space.Stored},
			})
			out.add(Space{DiskBytes: space.Stored, RetainedBytes: space.Stored})
		}
	}
}

// topicSpaces sums the topics of all shards, the largest first.
func (m *Service) topicSpaces(shards []shardSpace) []TopicSpace {
	sums := map[string]TopicSpace{}
	for i := range shards {
		for _, t := range shards[i].Topics {
			sum := sums[t.Topic]
			sum.Topic, sum.Archived, sum.Inherited = t.Topic, sum.Archived || t.Archived, sum.Inherited+t.Inherited
			sum.add(t.Space)
			sum.Bytes += t.Bytes
			if sum.Oldest.IsZero() || !t.Oldest.IsZero() && t.Oldest.Before(sum.Oldest) {
				sum.Oldest = t.Oldest
			}
			sums[t.Topic] = sum
		}
	}
	list := slices.SortedFunc(maps.Values(sums), func(a, b TopicSpace) int { return strings.Compare(a.key(), b.key()) })
	for i := range list {
		t, _ := m.catalog.CatalogTopic(list[i].Topic)
		t = t.Any()
		list[i].Retention, list[i].Compacted, list[i].KeepsUnconsumed = t.Attributes[entry.AttributeRetentionTime], t.Compacted(), t.KeepsUnconsumed()
		if m.opts.Owner != nil {
			list[i].Owner = m.opts.Owner(list[i].Topic)
		}
	}
	return list
}

// key orders by powers of two, so that a topic that grows a little stays on its page.
func (t TopicSpace) key() string {
	return fmt.Sprintf("%02d %s", 64-math.Ilogb(float64(t.DiskBytes+t.ArchiveBytes+1)), t.Topic)
}

// ArchiveStatus returns the space used in the logs and the archive, and the progress of uploads.
func (m *Service) ArchiveStatus(ctx context.Context, c *broker.Caller) (s ArchiveStatus, err error) {
	if err := m.manage.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return s, err
	}
	shards, missing, err := spaceOp.All(ctx, m.manage, c, struct{}{})
	if bucket := m.catalog.Config().Archive; bucket != nil {
		s.Address = bucket.String()
	}
	for i := range shards {
		s.add(shards[i].Space)
		s.Shards = append(s.Shards, shards[i].ShardArchive)
	}
	owners := map[string]OwnerSpace{}
	for _, t := range m.topicSpaces(shards) {
		o := owners[t.Owner]
		o.Owner, o.Topics = t.Owner, o.Topics+1
		o.add(t.Space)
		owners[t.Owner] = o
	}
	s.Missing, s.Owners = missing, slices.AppendSeq([]OwnerSpace{}, maps.Values(owners))
	slices.SortFunc(s.Owners, func(a, b OwnerSpace) int {
		return cmp.Or(cmp.Compare(b.DiskBytes+b.ArchiveBytes, a.DiskBytes+a.ArchiveBytes), strings.Compare(a.Owner, b.Owner))
	})
	return s, err
}

// TopicSpaces lists the space that topics use on disk and in the archive, largest first.
func (m *Service) TopicSpaces(ctx context.Context, c *broker.Caller, p manage.Paging) (page manage.Page[TopicSpace], err error) {
	if err := m.manage.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return page, err
	}
	shards, missing, err := spaceOp.All(ctx, m.manage, c, struct{}{})
	page = manage.PageOf(m.topicSpaces(shards), p, TopicSpace.key)
	page.Missing = missing
	return page, err
}

// ArchiveUse describes what depends on the archive's current address.
type ArchiveUse struct {
	Topic   string   // a topic that needs the archive, if there is one
	Newest  []string // the newest object of each shard
	Expired int64    // objects that await their deletion
}

// ArchiveInUse asks all shards what depends on the archive. It is for the server itself.
func (m *Service) ArchiveInUse(ctx context.Context) (use ArchiveUse, err error) {
	shards, missing, err := spaceOp.All(ctx, m.manage, broker.ServerCaller(), struct{}{})
	if err == nil && len(missing) > 0 {
		err = fmt.Errorf("shard %s does not answer, so its objects cannot be checked", missing[0])
	}
	for i := range shards {
		if k := slices.IndexFunc(shards[i].Topics, func(t TopicSpace) bool { return t.Archived }); k >= 0 {
			use.Topic = shards[i].Topics[k].Topic
		}
		if shards[i].Newest != "" {
			use.Newest = append(use.Newest, shards[i].Newest)
		}
		use.Expired += shards[i].Expired
	}
	return use, err
}

// VerifyRequest asks for the next step of a verification.
type VerifyRequest struct {
	Topic  string `json:"topic,omitempty" maxLength:"255" doc:"Default: all."`
	Cursor string `json:"cursor,omitempty" maxLength:"255" doc:"The field next of the previous step."`
}

// VerifyStep is the result of one step of a verification.
type VerifyStep struct {
	Objects  int64              `json:"objects"`
	Messages int64              `json:"messages"`
	Bytes    int64              `json:"bytes"`
	Broken   []archiving.Broken `json:"broken"`
	Next     string             `json:"next,omitempty" doc:"Absent after the last step."`
}

var verifyOp = manage.DefineRead("verify-archive",
	func(ctx context.Context, s manage.Shard, in manage.Named[archiving.Cursor]) (archiving.Verified, error) {
		return s.Archive.Verify(ctx, in.Name, in.Request)
	})

// VerifyArchive reads and checks whole objects for about a second, at the leader of one shard after the other.
func (m *Service) VerifyArchive(ctx context.Context, c *broker.Caller, r VerifyRequest) (step VerifyStep, err error) {
	if err := m.manage.Admit(c, admission.Operate, admission.Cluster.Any()); err != nil {
		return step, err
	}
	shards, shard, from := m.router.Shards(), m.manage.Control(), archiving.Cursor{}
	if _, err := fmt.Sscanf(r.Cursor, "%d.%d.%s", &from.Series, &from.Number, &shard); r.Cursor != "" && (err != nil || !slices.Contains(shards, shard)) {
		return step, invalid("the cursor is not from this cluster")
	}
	r.Topic = m.manage.StoredTopic(r.Topic)
	if _, ok := m.catalog.CatalogTopic(r.Topic); r.Topic != "" && !ok {
		return step, manage.NoTopic(r.Topic)
	}
	v, err := verifyOp.On(ctx, m.manage, c, shard, manage.Named[archiving.Cursor]{Name: r.Topic, Request: from})
	step = VerifyStep{v.Objects, v.Messages, v.Bytes, append([]archiving.Broken{}, v.Broken...), ""}
	next := slices.Index(shards, shard) + 1
	if v.Next != nil {
		step.Next = fmt.Sprintf("%d.%d.%s", v.Next.Series, v.Next.Number, shard)
	} else if next < len(shards) {
		step.Next = "0.0." + shards[next]
	}
	return step, err
}

// GiveUpRequest lets retention delete messages that the archive lacks.
type GiveUpRequest struct {
	DryRun bool `json:"dry_run,omitempty" doc:"Only count them."`
}

// GivenUp describes the unarchived messages that were deleted, or would be in a dry run.
type GivenUp struct {
	Messages map[string]int64 `json:"messages" doc:"By topic."`
	Missing  []string         `json:"missing,omitempty" doc:"Shards that did not answer."`
}

var giveUpOp = manage.Define("give-up-unarchived", func(ctx context.Context, s manage.Shard, dryRun bool) (map[string]int64, error) {
	return s.Admin(s.Caller).GiveUpUnarchived(ctx, dryRun)
})

// GiveUpUnarchived deletes, once, the segments that are past retention and are kept only because they are not archived yet.
func (m *Service) GiveUpUnarchived(ctx context.Context, c *broker.Caller, r GiveUpRequest) (GivenUp, error) {
	if err := m.manage.Admit(c, admission.RecoverShard, admission.Shard.Any()); err != nil {
		return GivenUp{}, err
	}
	shards, missing, err := giveUpOp.All(ctx, m.manage, c, r.DryRun)
	sum := GivenUp{map[string]int64{}, missing}
	for _, lost := range shards {
		for topic, n := range lost {
			sum.Messages[topic] += n
		}
	}
	return sum, err
}

// OwnerRequest decides which copy of a server owns the archive's objects, and so may delete them.
type OwnerRequest struct {
	Disown bool `json:"disown,omitempty" doc:"Leave the objects so far to another copy. Otherwise this one becomes their owner."`
}

// Settled is the result of an [OwnerRequest].
type Settled struct {
	Shards  []string `json:"shards" doc:"Those that did not own their objects."`
	Missing []string `json:"missing,omitempty" doc:"Shards that did not answer."`
}

var settleArchiveOp = manage.Define("settle-archive", func(ctx context.Context, s manage.Shard, disown bool) (shard string, _ error) {
	settled, err := s.Admin(s.Caller).SettleArchive(ctx, disown)
	if settled {
		shard = s.Name
	}
	return shard, err
})

// SettleArchive claims or disowns the objects of the shards that do not own them.
func (m *Service) SettleArchive(ctx context.Context, c *broker.Caller, r OwnerRequest) (Settled, error) {
	if err := m.manage.Admit(c, admission.RecoverShard, admission.Shard.Any()); err != nil {
		return Settled{}, err
	}
	shards, missing, err := settleArchiveOp.All(ctx, m.manage, c, r.Disown)
	return Settled{slices.DeleteFunc(shards, func(shard string) bool { return shard == "" }), missing}, err
}

// RecoverArchiveRequest names the topic whose objects the catalog lacks.
type RecoverArchiveRequest struct {
	Topic string `json:"topic"`
}

// ArchiveRecovery is the state after a step of a recovery.
type ArchiveRecovery struct {
	Shards  []archiving.Recovered `json:"shards"`
	Missing []string              `json:"missing,omitempty" doc:"Shards that did not answer."`
}

var recoverArchiveOp = manage.Define("recover-archive",
	func(ctx context.Context, s manage.Shard, topic string) (archiving.Recovered, error) {
		return s.Admin(s.Caller).RecoverArchive(ctx, topic)
	})

// RecoverArchive reads the next objects of a topic. The last step adds the objects that are missing to the catalog.
func (m *Service) RecoverArchive(ctx context.Context, c *broker.Caller, r RecoverArchiveRequest) (ArchiveRecovery, error) {
	if err := m.manage.Admit(c, admission.RecoverShard, admission.Shard.Any()); err != nil {
		return ArchiveRecovery{}, err
	}
	topic := m.manage.StoredTopic(r.Topic)
	if _, ok := m.catalog.CatalogTopic(topic); !ok {
		missing := refusal.Of(manage.NoTopic(topic))
		missing.Next = "if it is lost too, first create it with its queues, its retention.time and --perm r"
		return ArchiveRecovery{}, missing
	}
	shards, missing, err := recoverArchiveOp.All(ctx, m.manage, c, topic)
	return ArchiveRecovery{shards, missing}, err
}
