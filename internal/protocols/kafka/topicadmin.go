package kafka

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/kafkaconfig"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var errRepeatedTopic = refuse(code.InvalidRequest, "the request names this topic more than once")

// distinct yields the first element with each key, and whether others have that key too.
func distinct[T any, K comparable](list []T, key func(T) K) iter.Seq2[T, bool] {
	return func(yield func(T, bool) bool) {
		times := countBy(list, key)
		for _, element := range list {
			n := times[key(element)]
			delete(times, key(element))
			if n > 0 && !yield(element, n > 1) {
				return
			}
		}
	}
}

// replicationFactor returns the number of voters of a shard.
func (c *call) replicationFactor() int16 {
	voters, _ := c.server.opts.Voters(c.control())
	return int16(max(len(voters), 1))
}

// majority returns the number of replicas that have a message when its send is acknowledged.
func (c *call) majority() int64 { return int64(c.replicationFactor()/2 + 1) }

func (c *call) createPartitions(in *kmsg.CreatePartitionsRequest, out *kmsg.CreatePartitionsResponse) {
	catchUp := c.catchUpOnce()
	for t, repeated := range distinct(in.Topics, func(t kmsg.CreatePartitionsRequestTopic) string { return t.Topic }) {
		answer, err := extend(&out.Topics), errRepeatedTopic
		answer.Topic = t.Topic
		if !repeated {
			err = c.addPartitions(&t, in.ValidateOnly, catchUp)
		}
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofNewPartitions, err)
	}
}

func (c *call) addPartitions(in *kmsg.CreatePartitionsRequestTopic, dryRun bool, catchUp func() error) error {
	name, err := c.existingTopicName(in.Topic)
	if err == nil {
		err = c.server.catalog.Admit(c.caller, admission.Change, admission.Topic.Named(name))
	}
	if err == nil {
		err = catchUp()
	}
	if err != nil {
		return err
	}
	t := c.findTopic(in.Topic, admission.Change)
	if t.err != nil {
		return t.err
	}
	if added := int(in.Count) - int(t.table.Len()); in.Assignment != nil && added > 0 {
		if err := c.checkNewReplicas(in.Assignment, added); err != nil {
			return err
		}
	}
	err = c.server.opts.Manage.AddPartitions(c.ctx, c.caller, admin.PartitionRequest{Topic: name, Count: in.Count, DryRun: dryRun})
	if err == nil && !dryRun {
		c.scaleRetention(t, in.Count)
	}
	return err
}

func (c *call) checkNewReplicas(assignment []kmsg.CreatePartitionsRequestTopicAssignment, added int) error {
	if len(assignment) != added {
		return refuse(code.InvalidReplicaAssignment, "the request adds %d partitions, and has replicas for %d", added, len(assignment))
	}
	lists := make([][]int32, added)
	for i, p := range assignment {
		lists[i] = p.Replicas
	}
	return c.checkReplicas(lists)
}

// scaleRetention keeps the retention.bytes of a topic that stores it as totalSize, and has got more partitions. t is the topic as it was.
func (c *call) scaleRetention(t *topic, partitions int32) {
	attributes := t.Any().Attributes
	config := readConfig(c.server.catalog.Config(), attributes, t.table.Len())
	value, set := config.values[kafkaconfig.RetentionBytes]
	if !set || !config.total {
		return
	}
	edit := configEdit{kafkaconfig.RetentionBytes, kmsg.IncrementalAlterConfigOpSet, value}
	ch := &configChange{topic: t.Name, partitions: partitions, growing: true, current: attributes, edits: []configEdit{edit}}
	if err := c.changeConfig(ch, false); err != nil {
		c.server.log.Warn("the partitions of a topic share the retention.bytes that it had before it grew", "topic", t.Name, "error", err)
	}
}

var ofNewPartitions = dialect{code.TopicAuthorizationFailed, code.InvalidConfig, code.RequestTimedOut, map[refusal.Reason]code.Code{
	refusal.Conflict: code.ReassignmentInProgress, refusal.InvalidQueue: code.InvalidPartitions,
}}

// topicReference is how a request names a topic that is to be deleted.
type topicReference struct {
	name  string
	named bool
	id    [16]byte
}

func referencesOf(in *kmsg.DeleteTopicsRequest) (list []topicReference) {
	for _, name := range in.TopicNames {
		list = append(list, topicReference{name: name, named: true})
	}
	for _, t := range in.Topics {
		r := topicReference{id: t.TopicID}
		if t.Topic != nil {
			r.name, r.named = *t.Topic, true
		}
		list = append(list, r)
	}
	return list
}

func (c *call) deleteTopics(in *kmsg.DeleteTopicsRequest, out *kmsg.DeleteTopicsResponse) {
	list := referencesOf(in)
	errs := make([]error, 0, len(list))
	times := map[string]int{} // by the name, also where the request has the ID
	for r, repeated := range distinct(list, func(r topicReference) topicReference { return r }) {
		answer := extend(&out.Topics)
		name, err := c.nameOf(r)
		answer.TopicID = r.id
		if r.named || err == nil {
			answer.Topic = &name
		}
		if err == nil {
			times[name]++
		}
		if repeated {
			err = errRepeatedTopic
		}
		errs = append(errs, err)
	}
	for i, err := range errs {
		answer := &out.Topics[i]
		if err == nil && times[*answer.Topic] > 1 {
			err = errRepeatedTopic
		}
		if err == nil {
			err = c.deleteTopic(answer)
		}
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofDeletion, err)
	}
}

// nameOf returns Kafka's name of the topic.
func (c *call) nameOf(r topicReference) (string, error) {
	switch {
	case r.named == (r.id != [16]byte{}):
		return r.name, refuse(code.InvalidRequest, "a topic is given either by its name or by its ID")
	case r.named:
		return r.name, nil
	}
	if err := c.catchUp(); err != nil { // an outdated catalog would take a new topic for its predecessor
		return "", err
	}
	return c.visibleTopicName(r.id)
}

func (c *call) deleteTopic(out *kmsg.DeleteTopicsResponseTopic) error {
	name, err := c.existingTopicName(*out.Topic)
	if err != nil {
		return err
	}
	row, exists := c.server.catalog.Topic(name)
	if err := c.server.opts.Manage.DeleteTopic(c.ctx, c.caller, name); err != nil {
		return err
	}
	if exists {
		out.TopicID = (&topic{Topic: row}).id()
	}
	return nil
}

var ofDeletion = dialect{code.TopicAuthorizationFailed, code.InvalidRequest, code.RequestTimedOut, nil}

func (c *call) deleteRecords(in *kmsg.DeleteRecordsRequest, out *kmsg.DeleteRecordsResponse) {
	for _, t := range in.Topics {
		answer, found := extend(&out.Topics), c.findTopic(t.Topic, admission.Delete)
		answer.Topic = t.Topic
		for _, p := range t.Partitions {
			part := extend(&answer.Partitions)
			part.Partition, part.LowWatermark = p.Partition, -1
			part.ErrorCode = c.fail(ofPartition, c.deleteBefore(found, p.Offset, part))
		}
	}
}

func (c *call) deleteBefore(t *topic, offset int64, out *kmsg.DeleteRecordsResponseTopicPartition) error {
	at, err := c.locateHere(t, out.Partition)
	if err != nil {
		return err
	}
	first, err := c.server.opts.Manage.DeleteMessages(c.ctx, c.caller, at.Topic, manage.QueueOffset{Shard: at.shard, Queue: at.Queue, Offset: offset})
	if err == nil {
		out.LowWatermark = int64(first)
	}
	return err
}
