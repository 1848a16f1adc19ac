package kafka

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/kafkaconfig"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// configEdit is what a request asks of one setting.
type configEdit struct {
	name  string
	op    kmsg.IncrementalAlterConfigOp
	value string
}

// configChange is a request to change the settings of a topic.
type configChange struct {
	topic      string
	partitions int32
	edits      []configEdit
	creating   bool
	growing    bool              // the topic has got more partitions, and its limit for all queues is to grow with them
	current    map[string]string // the attributes of a topic that exists

	before, after *topicConfig
	named         map[string]bool // the settings that the edits set or delete
}

// attributesOf returns the attributes that a change sets. For a topic that exists, an empty value removes one.
func (c *call) attributesOf(ch *configChange) (map[string]string, error) {
	server := c.server.catalog.Config()
	ch.before, ch.after = readConfig(server, ch.current, ch.partitions), readConfig(server, ch.current, ch.partitions)
	if err := ch.applyEdits(); err != nil {
		return nil, err
	}
	if err := c.checkPromises(ch); err != nil {
		return nil, err
	}
	if !ch.before.total || ch.named[kafkaconfig.RetentionBytes] && !ch.growing {
		ch.after.total = c.server.catalog.CheckFormat(entry.FormatQueueBytes) != nil
	}
	older := c.server.catalog.CheckFormat(entry.FormatRetention)
	if older != nil {
		if err := c.reduceForOlderNodes(ch, older); err != nil {
			return nil, err
		}
	}
	attributes := ch.ownAttributes()
	if older == nil {
		ch.addExactValues(attributes)
	} else if !ch.creating { // an older leader refuses even to replace no policy by DELETE
		delete(attributes, entry.AttributeCleanup)
	}
	if ch.creating {
		maps.DeleteFunc(attributes, func(_, value string) bool { return value == "" })
	}
	return attributes, nil
}

func (ch *configChange) applyEdits() error {
	values := ch.after.values
	ch.named = map[string]bool{}
	for _, edit := range ch.edits {
		s := kafkaconfig.Find(edit.name)
		switch {
		case edit.op == kmsg.IncrementalAlterConfigOpDelete:
			delete(values, edit.name)
		case s == nil:
			return refuse(code.InvalidConfig, "Kafka has no topic setting %.100q", edit.name)
		default:
			value, err := edit.result(s, values)
			if err != nil {
				return err
			}
			values[s.Name] = value
		}
		if s != nil {
			ch.named[s.Name] = true
		}
	}
	if ch.before.keepsAll && ch.after.policy().delete && !ch.named[kafkaconfig.RetentionMillis] { // the value that was reported stays
		values[kafkaconfig.RetentionMillis] = "-1"
	}
	// Kafka Streams deletes the records of such a topic itself, and a forgotten topic would fill the disk.
	if strings.HasSuffix(ch.topic, "-repartition") && ch.named[kafkaconfig.RetentionMillis] && values[kafkaconfig.RetentionMillis] == "-1" {
		delete(values, kafkaconfig.RetentionMillis)
	}
	return nil
}

// result returns the value that a setting has after an edit which does not delete it.
func (e configEdit) result(s *kafkaconfig.Setting, values map[string]string) (string, error) {
	text := e.value
	if e.op != kmsg.IncrementalAlterConfigOpSet {
		if s.Type != kafkaconfig.List {
			return "", refuse(code.InvalidConfig, "%s is no list: it can only be set or deleted", s.Name)
		}
		current, set := values[s.Name]
		if !set {
			current = s.Default
		}
		text = editList(kafkaconfig.Elements(current), e.value, e.op == kmsg.IncrementalAlterConfigOpAppend)
	}
	value, err := s.Parse(text)
	if err != nil {
		return "", refuse(code.InvalidConfig, "%v", err)
	}
	return value, nil
}

// editList appends the elements of a value that a list lacks, or subtracts the elements of the value.
func editList(list []string, value string, appends bool) string {
	has := map[string]bool{}
	for _, element := range list {
		has[element] = true
	}
	for element := range strings.SplitSeq(value, ",") {
		element = strings.TrimSpace(element)
		if !appends {
			delete(has, element)
		} else if !has[element] {
			list, has[element] = append(list, element), true
		}
	}
	return strings.Join(slices.DeleteFunc(list, func(element string) bool { return !has[element] }), ",")
}

// checkPromises refuses the settings whose promise this server would break. The broker checks those that have an attribute of MetaQ's own.
func (c *call) checkPromises(ch *configChange) error {
	values, interval := ch.after.values, c.server.opts.SyncInterval
	for _, name := range slices.Sorted(maps.Keys(ch.named)) {
		value, set := values[name]
		switch n := integer(value); {
		case !set:
		case name == kafkaconfig.MinInSync && min(n, int64(c.replicationFactor())) > c.majority(): // Kafka too asks for no more than all replicas
			return refuse(code.InvalidConfig, "%s is %d, and a send is acknowledged when %d replicas have it", name, n, c.majority())
		case name == kafkaconfig.FlushMessages && n == 1 && interval > 0, name == kafkaconfig.FlushMillis && n < interval.Milliseconds():
			return refuse(code.InvalidConfig, "%s is %d, and this server syncs every %v: set durability to sync", name, n, interval)
		case name == kafkaconfig.RemoteStorage && value == "true" && ch.after.server.Archive == nil:
			return refuse(code.InvalidConfig, "%s is true, and this server has no archive: set archive, or leave the setting out", name)
		}
	}
	if low, high := values[kafkaconfig.MinLag], values[kafkaconfig.MaxLag]; high != "" && integer(high) < integer(low) {
		const text = "%s is %s, which is less than compaction has to wait (%s is %s)"
		return refuse(code.InvalidConfig, text, kafkaconfig.MaxLag, high, kafkaconfig.MinLag, low)
	}
	return nil
}

// reduceForOlderNodes leaves out what a node of an older release cannot follow. It accepts that a topic then keeps more than was asked.
func (c *call) reduceForOlderNodes(ch *configChange, older error) error {
	t := ch.after
	p := t.policy()
	if p.compact != ch.before.policy().compact && !ch.creating || p == (policy{}) {
		return refuse(code.InvalidConfig, "%s cannot be changed yet: %v", kafkaconfig.CleanupPolicy, older)
	}
	if p.compact && ch.named[kafkaconfig.CleanupPolicy] {
		t.values[kafkaconfig.CleanupPolicy] = "compact"
	}
	for _, name := range slices.Sorted(maps.Keys(ch.named)) {
		value, set := t.values[name]
		if !set {
			continue
		}
		usual := c.defaultValue(t, kafkaconfig.Find(name))
		possible, n, limit := true, integer(value), integer(usual)
		switch name {
		case kafkaconfig.RetentionMillis:
			possible = !t.policy().delete || t.server.Archive != nil || limit == -1 || n != -1 && n <= limit
		case kafkaconfig.MinLag, kafkaconfig.DeleteRetention:
			possible = n <= limit
			delete(t.values, name)
		case kafkaconfig.MaxLag, kafkaconfig.TimestampType, kafkaconfig.TimestampBefore, kafkaconfig.TimestampAfter, kafkaconfig.MaxDecompressed:
			possible = value == usual
		}
		if !possible {
			return refuse(code.InvalidConfig, "%s is %s, and all topics still have %s: %v", name, value, usual, older)
		}
	}
	return nil
}

// ownAttributes returns those of MetaQ's own attributes that the change concerns. The others keep their text.
func (ch *configChange) ownAttributes() map[string]string {
	attributes := map[string]string{}
	if ch.named[kafkaconfig.CleanupPolicy] {
		attributes[entry.AttributeCleanup] = ch.after.cleanupAttribute()
	}
	if ch.before.total && !ch.after.total {
		attributes[totalSize.attribute] = ""
	}
	for name := range mappings {
		m, stored := ch.after.mapping(name), ch.after.attribute(name)
		if ch.named[name] || stored != ch.before.attribute(name) || stored != "" && ch.current[m.attribute] == "" {
			attributes[m.attribute] = stored
		}
	}
	return attributes
}

// addExactValues sets the attribute kafka.NAME for each value that MetaQ's own attributes do not give back, and removes the others.
func (ch *configChange) addExactValues(attributes map[string]string) {
	own := map[string]string{}
	maps.Copy(own, ch.current)
	maps.Copy(own, attributes)
	maps.DeleteFunc(own, func(name, _ string) bool { return kafkaconfig.OfAttribute(name) != nil })
	exactValue := func(name string, derived *topicConfig) (stored string) {
		value, set := ch.after.values[name]
		if is, isSet := derived.values[name]; set && (!isSet || is != value) {
			return kafkaconfig.Stored(value)
		}
		return ""
	}
	const policyAttribute = kafkaconfig.AttributePrefix + kafkaconfig.CleanupPolicy
	derived := readConfig(ch.after.server, own, ch.partitions)
	own[policyAttribute] = exactValue(kafkaconfig.CleanupPolicy, derived)
	if derived.keepsAll && (ch.named[kafkaconfig.CleanupPolicy] || !ch.before.keepsAll) {
		own[policyAttribute] = "compact"
	}
	derived = readConfig(ch.after.server, own, ch.partitions) // the other settings are read by that policy
	for _, s := range kafkaconfig.Settings {
		attribute, stored := kafkaconfig.AttributePrefix+s.Name, exactValue(s.Name, derived)
		if attribute == policyAttribute {
			stored = own[policyAttribute]
		}
		if ch.named[s.Name] || stored != ch.current[attribute] {
			attributes[attribute] = stored
		}
	}
}

// warnOfServerLimit logs a max.message.bytes that has no effect yet. It is accepted, because a larger record is refused, and not lost.
func (c *call) warnOfServerLimit(ch *configChange) {
	const name = kafkaconfig.MaxMessageBytes
	value, limit := ch.after.values[name], ch.after.server.MaxMessageBytes
	if value != ch.before.values[name] && integer(value) > int64(limit) {
		c.server.log.Warn("max.message.bytes of a topic is above max-message-bytes, which still applies",
			"topic", ch.topic, "bytes", value, "limit", limit)
	}
}
