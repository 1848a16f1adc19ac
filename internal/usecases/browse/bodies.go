package browse

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// anyMessage is the resource of a request that names a message by its position or key. The shard applies the rules to the message that it finds.
var anyMessage = admission.Resource{Kind: admission.Topic, Unresolved: true}

// serverProperties are those that a message keeps when its body is hidden: they say where it is and what has become of it.
var serverProperties = []string{
	message.PropertyUniqueKey, message.PropertyTags, message.PropertyKeys, message.PropertyShardingKey, message.PropertyLiteTopic, message.PropertyPriority,
	message.PropertyRealTopic, message.PropertyRealQueueID, message.PropertyRetryTopic, message.PropertyOriginMessageID, message.PropertyOriginGroup,
	message.PropertyDelayLevel, message.PropertyTimerDelaySec, message.PropertyTimerDelayMs, message.PropertyTimerDeliverMs, message.PropertyTimerOutMs,
	message.PropertyHalf, message.PropertyProducerGroup, message.PropertyTransactionChecks, message.PropertyCluster, message.PropertyRegion,
	message.PropertyDLQReason, message.PropertyDLQTime, message.PropertyDLQClient, message.PropertyDLQAttempts, message.PropertyErrorKind, message.PropertyBinding,
}

// hide removes the user properties of a message whose body is withheld from the caller.
func (m *Message) hide() {
	m.Hidden = true
	maps.DeleteFunc(m.Properties, func(name, _ string) bool { return !slices.Contains(serverProperties, name) })
}

// WholeMessage is like [Service.Message], but refuses a caller who may not see the body.
func (m *Service) WholeMessage(ctx context.Context, c *broker.Caller, at manage.Ref) (Message, error) {
	found, err := m.Message(ctx, c, at)
	if err != nil || !found.Hidden {
		return found, err
	}
	return Message{}, cmp.Or(m.catalog.AdmitBodies(c, found.Topic), refusal.New(refusal.Unavailable, "shard %s has not yet copied a change of rights", at.Shard))
}

// AuditBodyAccess audits that a caller is about to get message bodies, with one event for each topic, if bodies are restricted.
func (m *Service) AuditBodyAccess(ctx context.Context, c *broker.Caller, messages ...Message) error {
	if !m.catalog.RestrictsBodies() {
		return nil
	}
	shown := map[string][]string{}
	for i := range messages {
		if one := &messages[i]; !one.Hidden && !admission.IsTraceTopic([]byte(one.Topic)) {
			shown[one.Topic] = append(shown[one.Topic], audit.MessageName(one.Shard, one.Position))
		}
	}
	for topic, names := range shown {
		if err := m.manage.Audit(ctx, c, audit.BodyAccess(topic, names)); err != nil {
			return err
		}
	}
	return nil
}

// auditStreamRead audits access to message bodies by a stream, once a minute.
func (m *Service) auditStreamRead(ctx context.Context, c *broker.Caller, topic string, messages []Message) error {
	shown := slices.ContainsFunc(messages, func(one Message) bool { return !one.Hidden })
	if !shown || !m.catalog.RestrictsBodies() || !m.catalog.Audit.ReadAuditIsDue(c, topic) {
		return nil
	}
	return m.manage.Audit(ctx, c, audit.BodyAccess(topic, nil))
}
