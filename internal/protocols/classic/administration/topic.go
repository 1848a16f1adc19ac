package administration

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// UPDATE_AND_CREATE_TOPIC (17): makes a topic or changes it; the same again is a silent success.
func updateTopic(ctx context.Context, r *request) *protocol.Command {
	var h protocol.CreateTopicRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	attributes, err := parseAttributes(h.Attributes)
	if err != nil {
		return r.fail(err)
	}
	return r.replyWithRemark(r.admin().PutTopicOn(ctx, entry.Topic{
		Name: h.Topic, ReadQueues: h.ReadQueueNums, WriteQueues: h.WriteQueueNums, Perm: h.Perm,
		MultiTag: h.TopicFilterType == "MULTI_TAG", SysFlag: h.TopicSysFlag, Order: h.Order, Attributes: attributes,
	}, r.namedShard()))
}

// parseAttributes reads "+key=value,-key".
func parseAttributes(text string) (map[string]string, error) {
	if text == "" {
		return nil, nil
	}
	out := map[string]string{}
	for part := range strings.SplitSeq(text, ",") {
		key, value, _ := strings.Cut(part, "=")
		if key = strings.TrimSpace(key); key == "" {
			continue
		}
		if _, twice := out[key]; twice {
			return nil, &refusal.Error{Reason: refusal.Internal, Text: "key duplication: " + key}
		}
		out[key] = strings.TrimSpace(value)
	}
	return out, nil
}

// DELETE_TOPIC_IN_BROKER (215)
func deleteTopic(ctx context.Context, r *request) *protocol.Command {
	var h protocol.DeleteTopicRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	if err := r.admin().DeleteTopicOn(ctx, h.Topic, r.namedShard()); err != nil {
		return r.fail(err)
	}
	return r.ok()
}

// TopicConfig is a topic in the protocol's form.
func TopicConfig(t *entry.Topic) protocol.TopicConfig {
	c := protocol.TopicConfig{
		TopicName: t.Name, ReadQueueNums: t.ReadQueues, WriteQueueNums: t.WriteQueues, Perm: t.Perm, TopicFilterType: protocol.SingleTag,
		TopicSysFlag: t.SysFlag, Order: t.Order, Attributes: t.Attributes,
	}
	if t.MultiTag {
		c.TopicFilterType = protocol.MultiTag
	}
	if c.Attributes == nil {
		c.Attributes = map[string]string{}
	}
	return c
}

// topicConfig is TopicConfig with what [protocol.FieldIDs] asks for.
func (r *request) topicConfig(t *entry.Topic) protocol.TopicConfig {
	c := TopicConfig(t)
	if r.asksForIDs() {
		c.ID, c.StoredQueues = entry.IDText(t.ID), r.admin().StoredQueues(t.Name)
	}
	return c
}

func (r *request) asksForIDs() bool {
	_, asked := r.Ext.Get(protocol.FieldIDs)
	return asked
}

func (r *request) hasTopic(t *entry.Topic) bool {
	_, ok := t.On(r.b.Config().Name)
	return ok
}

// GET_ALL_TOPIC_CONFIG (21)
func allTopics(_ context.Context, r *request) *protocol.Command {
	var h protocol.GetAllTopicConfigRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	topics, counter, changed := r.b.Registry.Topics()
	topics = slices.DeleteFunc(topics, func(t entry.Topic) bool { return !r.hasTopic(&t) })
	body := protocol.TopicConfigWrapper{
		DataVersion:        protocol.DataVersion{Counter: counter, Timestamp: changed},
		MappingDataVersion: &protocol.DataVersion{},
		TopicConfigTable:   map[string]protocol.TopicConfig{},
	}
	total := len(topics)
	if h.HasTopicSeq || h.HasMaxTopicNum {
		topics = page(topics, h.TopicSeq, h.MaxTopicNum, h.DataVersion, body.DataVersion)
	}
	for i := range topics {
		body.TopicConfigTable[topics[i].Name] = r.topicConfig(&topics[i])
	}
	a := r.json(protocol.AppendJSON(nil, &body))
	a.Ext.SetInt("totalTopicNum", int64(total))
	return a
}

// GET_TOPIC_CONFIG (351)
func getTopic(_ context.Context, r *request) *protocol.Command {
	var h protocol.GetTopicConfigRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	t, ok := r.b.Topic(h.Topic)
	if !ok || !r.hasTopic(&t) {
		return r.Reply(protocol.RespTopicNotExist, "No topic in this broker. topic: "+h.Topic)
	}
	return r.json(protocol.AppendJSON(nil, &protocol.TopicConfigAndQueueMapping{TopicConfig: r.topicConfig(&t)}))
}

// getTopicAndOrder is getTopic, and tells a client that asks that it may pipeline sends without losing their order.
func getTopicAndOrder(ctx context.Context, r *request) *protocol.Command {
	answer := getTopic(ctx, r)
	if _, asked := r.Ext.Get(protocol.FieldOrdered); asked {
		answer.Ext.SetBool(protocol.FieldOrdered, true)
	}
	return answer
}

// UPDATE_AND_CREATE_TOPIC_LIST (18)
func updateTopicList(ctx context.Context, r *request) *protocol.Command {
	var body protocol.TopicConfigList
	if err := protocol.ParseJSON(r.Body, &body); err != nil {
		return r.fail(err)
	}
	if err := admitNames(r, admission.Topic, body.TopicConfigList, func(c protocol.TopicConfig) string { return c.TopicName }); err != nil {
		return r.fail(err)
	}
	topics := make([]entry.Topic, len(body.TopicConfigList))
	for i, c := range body.TopicConfigList {
		topics[i] = entry.Topic{
			Name: c.TopicName, ReadQueues: c.ReadQueueNums, WriteQueues: c.WriteQueueNums, Perm: c.Perm,
			MultiTag: c.TopicFilterType == protocol.MultiTag, SysFlag: c.TopicSysFlag, Order: c.Order, Attributes: c.Attributes,
		}
	}
	return r.replyWithRemark(r.admin().PutTopicsOn(ctx, topics, r.namedShard()))
}

// GET_SYSTEM_TOPIC_LIST_FROM_BROKER (305)
func systemTopics(_ context.Context, r *request) *protocol.Command {
	return r.json(protocol.AppendJSON(nil, &protocol.TopicList{TopicList: r.admin().SystemTopics()}))
}
