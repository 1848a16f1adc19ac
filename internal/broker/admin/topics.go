package admin

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/message"
)

// maxQueues bounds the queues of a topic.
const maxQueues = 1 << 16

// PutTopic creates or changes a topic on all shards. Its attributes are changes, as for a [TopicEdit].
func (a *Admin) PutTopic(ctx context.Context, t entry.Topic) error {
	_, err := a.PutTopicOn(ctx, t, "")
	return err
}

// PutTopicOn is PutTopic for one shard, or for all if only is empty. See EditTopic for the warning.
func (a *Admin) PutTopicOn(ctx context.Context, t entry.Topic, only string) (warning string, err error) {
	return a.EditTopic(ctx, t.Name, only, func(*entry.Topic) (*entry.Topic, error) { return new(t), nil })
}

// EditTopic creates or changes a topic in one log entry: on one shard, or on all if only is empty. The warning is set if the change does
// not apply to exactly the named shard.
func (a *Admin) EditTopic(ctx context.Context, name, only string, edit TopicEdit) (warning string, err error) {
	defer a.f.Meters.Stats.Timings.Since(metrics.TopicChange, time.Now())
	if err := a.checkTopicName(name); err != nil {
		return "", err
	}
	if only, err = a.resolveShard(only); err != nil {
		return "", err
	}
	if err := a.guard(ctx, name, only, edit); err != nil {
		return "", err
	}
	need := a.orderNeedsOf(ctx, only, NamedEdit{name, edit})[name]
	var change *topicChange
	defer func() { a.awaitFirstSteps(ctx, change) }() // a step needs the lock
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	audited, done := a.auditTopic(ctx, name)
	defer done()
	if change, warning, err = a.planTopic(audited, name, a.topicRow(name), only, edit, need); err != nil || change == nil {
		return warning, err
	}
	return warning, a.storeTopics(audited, change)
}

func (a *Admin) checkTopicName(name string) error {
	if err := message.ValidTopic(name); err != nil {
		return &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
	}
	if message.IsSystemTopic(name) || a.isOwnTopic(name) {
		return refusal.New(refusal.InvalidParameter, "The topic[%s] is conflict with system topic.", name)
	}
	if message.IsLight(name) {
		return refusal.New(refusal.InvalidParameter, "topic %s: names that begin with %s are those of light queues, which are there when they are needed", name, message.LightPrefix)
	}
	return nil
}

// topicRow returns the catalog's row of a topic, or nil.
func (a *Admin) topicRow(name string) *entry.Topic {
	if t, ok := a.f.Store.CatalogTopic(name); ok {
		return &t
	}
	return nil
}

// topicChange is a checked change of a topic that is not stored yet.
type topicChange struct {
	old, row *entry.Topic     // old is nil for a new topic
	edited   *entry.Topic     // a configuration that was changed
	resize   *resizing.Resize // that leads to the write queues which were asked for; nil if row has them
}

// planTopic checks an edit. The change is nil if the topic stays as it is. REQUIRES: Registry.Changing.
func (a *Admin) planTopic(ctx context.Context, name string, old *entry.Topic, only string, edit TopicEdit, need OrderNeed) (
	change *topicChange, warning string, err error,
) {
	switch {
	case only != "":
		change, warning, err = a.editOnShard(ctx, name, old, only, edit)
	case old != nil && old.Shards != nil:
		change, err = a.editShards(ctx, name, old, "", edit)
	default:
		change, err = a.editUniform(ctx, name, old, true, edit)
	}
	if err == nil && change != nil {
		err = a.checkOneWindow(old, change.row.Configs(a.allShards()))
	}
	if err == nil && change != nil {
		err = a.planSteps(change, need)
	}
	return change, warning, err
}

// editUniform plans the change of a topic that has one configuration for the cluster. keepOrder puts a new ordered topic with one queue on a single shard.
// REQUIRES: Registry.Changing.
func (a *Admin) editUniform(ctx context.Context, name string, old *entry.Topic, keepOrder bool, edit TopicEdit) (*topicChange, error) {
	t, err := a.applyEdit(name, old, old != nil, edit)
	if err != nil || t == nil {
		return nil, err
	}
	if err := a.assignHomeShard(t, old, keepOrder); err != nil {
		return nil, err
	}
	row := t
	if old == nil && HomeShardOf(t) == "" && t.Name[0] != '%' {
		if shards := a.f.Registry.ChooseShards(math.MaxInt); shards != nil {
			row = new(a.f.Registry.On(*t, shards...))
		}
	}
	return a.changeOf(ctx, old, row, t)
}

// applyEdit applies an edit to the configuration of a shard, which is nil if there is none, and checks the result. exists says that some
// shard has the topic.
func (a *Admin) applyEdit(name string, old *entry.Topic, exists bool, edit TopicEdit) (*entry.Topic, error) {
	t, err := edit(old)
	if err != nil || t == nil {
		return nil, err
	}
	t.Name, t.Shards, t.Attributes = name, nil, inStoredForm(t.Attributes)
	if t.Perm < 0 || t.Perm > 7 {
		return nil, refusal.New(refusal.InvalidParameter, "topic %s: permission %d, 0 to 7 are possible", name, t.Perm)
	}
	if err := checkQueues(t, exists); err != nil {
		return nil, err
	}
	var before map[string]string
	if old != nil {
		before = old.Attributes
	}
	if exists {
		t.Attributes = a.unappliedChanges(before, t.Attributes)
	} else if err := cmp.Or(a.admitNew(admission.Topic, name), a.f.Registry.CheckTopics(name, 0)); err != nil {
		return nil, err
	}
	if t.Attributes, err = changeAttributes(before, t.Attributes, old == nil); err != nil {
		return nil, err
	}
	if t.Attributes[sending.AttributeMessageType] == sending.TypeMixed && before[sending.AttributeMessageType] != sending.TypeMixed && !a.f.Store.Config().MixedTypes {
		return nil, refusal.New(refusal.InvalidParameter, "topic %s: message.type=MIXED is not enabled (mixed-message-types, enableMixedMessageType)", name)
	}
	_, err = sending.MaxTransactionTime(t.Attributes)
	return t, cmp.Or(err, checkLimits(before, t.Attributes), a.checkDedup(t, 0), a.f.Retention.CheckTopic(old, t), sending.CheckConsistency(t))
}

// changeOf returns the change from one row to another, or nil if they are equal. It fails if some node could not read the new row.
func (a *Admin) changeOf(ctx context.Context, old, row, edited *entry.Topic) (*topicChange, error) {
	if old != nil && old.Equal(row) {
		return nil, nil
	}
	if row.Shards != nil {
		if err := a.f.Store.RequireFormat(ctx, entry.FormatShardTopics); err != nil {
			return nil, err
		}
	}
	if edited != nil && edited.Attributes[sending.AttributeConsistency] == sending.Available {
		if err := a.f.Store.RequireFormat(ctx, sending.AvailableFormat); err != nil {
			return nil, err
		}
	}
	if edited != nil && edited.Attributes[entry.AttributePartitioner] != "" {
		if err := a.f.Store.RequireFormat(ctx, entry.FormatPartitioner); err != nil {
			return nil, err
		}
	}
	if edited != nil {
		if err := cmp.Or(a.requireLimitFormat(ctx, nil, edited.Attributes), a.requireRetentionFormat(ctx, old, row)); err != nil {
			return nil, err
		}
	}
	return &topicChange{old: old, row: row, edited: edited}, nil
}

// requireRetentionFormat raises the data format if the topic needs that on any shard. old is nil for a new topic.
func (a *Admin) requireRetentionFormat(ctx context.Context, old, row *entry.Topic) error {
	for _, config := range row.Configs(a.allShards()) {
		if config.Attributes[entry.AttributeQueueBytes] != "" {
			return a.f.Store.RequireFormat(ctx, entry.FormatQueueBytes)
		}
	}
	for shard, config := range row.Configs(a.allShards()) {
		var before *entry.Topic
		if old != nil {
			if was, there := old.On(shard); there {
				before = &was
			}
		}
		if config.KeepsUnconsumed() {
			return a.f.Store.RequireFormat(ctx, max(entry.FormatRouting, entry.FormatRetention))
		}
		_, boundsTransactions := config.Attributes[sending.AttributeMaxTransactionTime]
		if a.f.Retention.NeedsFormat(before, &config) || keepsKafkaSettings(config.Attributes) || config.UsesAppendTime() || boundsTransactions {
			return a.f.Store.RequireFormat(ctx, entry.FormatRetention)
		}
	}
	return nil
}

// storeTopics writes changes of topics together.
func (a *Admin) storeTopics(ctx context.Context, changes ...*topicChange) error {
	var commands []entry.Command
	for _, c := range changes {
		if c.old != nil && c.old.Absent() && c.row.Compacted() { // the queue index decides on compaction when it first sees a topic
			commands = append(commands, a.clearTopicCommands(c.row.Name)...)
		}
		commands = append(commands, &entry.PutTopic{Topic: *c.row, Actor: a.caller.Actor()})
		if c.old == nil {
			commands = append(commands, a.refusalDeletion(c.row.Name)...)
		}
	}
	if err := a.storeTogether(ctx, commands); err != nil {
		return err
	}
	for _, c := range changes {
		a.warnUnread(c.edited, c.row)
		if c.resize != nil {
			if err := a.storeResize(ctx, c.row.Name, c.resize); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkQueues refuses a topic without queues. An existing topic may lose either its write queues or its read queues, which is how operators
// drain a topic.
func checkQueues(t *entry.Topic, exists bool) error {
	fewer, more := min(t.ReadQueues, t.WriteQueues), max(t.ReadQueues, t.WriteQueues)
	if more < 1 || more > maxQueues || fewer < 0 || fewer == 0 && !exists {
		return refusal.New(refusal.InvalidParameter, "topic %s: %d read and %d write queues (readQueueNums, writeQueueNums), 1 to %d are possible; "+
			"one of the two may be 0 to drain a topic that exists", t.Name, t.ReadQueues, t.WriteQueues, maxQueues)
	}
	return nil
}

// warnUnread warns about a topic's unreadable queues that contain messages or will receive some. row is this shard's configuration.
func (a *Admin) warnUnread(t, row *entry.Topic) {
	if t.WriteQueues > t.ReadQueues {
		a.f.Store.Log.Warn("producers write to queues of a topic that consumers do not read", "topic", t.Name, "write_queues", t.WriteQueues, "read_queues", t.ReadQueues)
	}
	if n := a.unread(row); n > 0 {
		a.f.Store.Log.Warn("queues of a topic are not read any more and hold messages: more read queues bring them back", "topic", t.Name, "read_queues", row.ReadQueues, "messages", n)
	}
}

// unread counts the messages in queues of a topic that are not read and that not all groups of the topic have consumed.
func (a *Admin) unread(t *entry.Topic) (n int64) {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	queues := a.f.Store.Queues.Topic([]byte(t.Name))
	if queues == nil {
		return 0
	}
	groups := a.f.Store.Offsets.GroupsOf(t.Name)
	for _, q := range queues.Queues[min(int(t.ReadQueues), len(queues.Queues)):] {
		consumed := q.End()
		if len(groups) == 0 {
			consumed = q.Min()
		}
		for _, g := range groups {
			consumed = min(consumed, a.resumeAt(g, t.Name, q.ID(), a.f.Store.Offsets.Of([]byte(g), []byte(t.Name)).At(q.ID())))
		}
		n += q.Count(max(consumed, q.Min()))
	}
	return n
}

// isOwnTopic reports whether the broker itself depends on the topic's configuration.
func (a *Admin) isOwnTopic(name string) bool {
	c := a.f.Store.Config()
	return name == c.Cluster || name == c.Name || name == message.ReplyTopic(c.Cluster) || slices.Contains(a.f.Registry.Shards(), name)
}

// DeleteTopic removes a topic, its queues, its offsets and the pop retry topics of its groups, on all shards.
func (a *Admin) DeleteTopic(ctx context.Context, name string) error {
	return a.DeleteTopicOn(ctx, name, "")
}

func (a *Admin) checkDeletable(name string) error {
	_, exists := a.f.Store.CatalogTopic(name) // retry topics of pops have names that no client may choose
	if err := message.ValidTopic(name); err != nil && !exists && message.ValidLight(name) != nil {
		return &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
	}
	if message.IsSystemTopic(name) || a.isOwnTopic(name) {
		return refusal.New(refusal.InvalidParameter, "The topic[%s] is conflict with system topic.", name)
	}
	return nil
}

// deletions returns the commands that delete a topic and then the pop retry topics of its groups.
func (a *Admin) deletions(name string) []entry.Command {
	st, clustered := a.f.Store, len(a.f.Registry.Shards()) > 0
	st.Shard.RLock()
	defer st.Shard.RUnlock()
	var retries []string
	for _, group := range st.Offsets.GroupsOf(name) {
		retries = append(retries, message.PopRetryTopic(group, name), message.PopRetryTopicV2(group, name))
	}
	if clustered { // a group may have its offsets on other shards only
		for group := range st.Groups.Names() {
			retries = append(retries, message.PopRetryTopicV2(group, name))
		}
	}
	retries = slices.DeleteFunc(retries, func(retry string) bool { return st.Topics.Get([]byte(retry)) == nil })
	slices.Sort(retries)
	commands := []entry.Command{&entry.DeleteTopic{Name: name, Actor: a.caller.Actor()}}
	for _, retry := range slices.Compact(retries) {
		commands = append(commands, &entry.DeleteTopic{Name: retry, Actor: a.caller.Actor()})
	}
	return commands
}

// checkDedup validates a topic's deduplication attributes. planned is how much the changes that are not yet stored add to the total size of
// the deduplication windows.
func (a *Admin) checkDedup(t *entry.Topic, planned int) error {
	s, err := dedup.ParseSettings(t.Attributes)
	if err != nil {
		return &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
	}
	if !s.On {
		return nil
	}
	if t.Name[0] == '%' {
		return refusal.New(refusal.InvalidParameter, "topic %s has retries, and they are not de-duplicated (attribute %s)", t.Name, dedup.AttributeMode)
	}
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	_, _, sum := a.f.Windows.Usage()
	if w := a.f.Windows.Of([]byte(t.Name)); w != nil {
		sum -= w.Limit()
	}
	sum += a.windowsElsewhere(t.Name) + planned
	if limit := a.f.Store.Config().MaxDedup; sum+s.Count > limit {
		return refusal.New(refusal.InvalidParameter, "the windows of all topics would have %d messages with the %d of topic %s (attribute %s), the limit is %d (max-dedup-messages)",
			sum+s.Count, s.Count, t.Name, dedup.AttributeCount, limit)
	}
	return nil
}

// windowsElsewhere sums the deduplication windows of the other topics that exist only on other shards. REQUIRES: the state lock, shared.
func (a *Admin) windowsElsewhere(except string) (sum int) {
	for name := range a.f.Store.Topics.Names() {
		t := a.f.Store.Topics.Get([]byte(name))
		if t.Shards == nil || name == except || a.f.Windows.Of([]byte(name)) != nil {
			continue
		}
		sum += largestWindow(&t.Topic)
	}
	return sum
}

// SystemTopics lists the topics that are the broker's own.
func (a *Admin) SystemTopics() (out []string) {
	topics, _, _ := a.f.Registry.Topics()
	for _, t := range topics {
		if message.IsSystemTopic(t.Name) || a.isOwnTopic(t.Name) {
			out = append(out, t.Name)
		}
	}
	return out
}
