package admin

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/kafkaconfig"
	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/lifecycle/retention"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
)

// attribute describes the valid values of a topic attribute; see RocketMQ's TopicAttributes.
type attribute struct {
	values []string // possible values; empty: a number from min to max
	min    int64
	max    int64
	fixed  bool // can't be changed or removed
	text   bool // free text, validated together with related attributes

	// stored converts a value like 2d or 1GiB to the form that is stored, which every release reads. Other values stay as they are. It may be nil.
	stored func(string) string
}

var topicAttributes = map[string]attribute{
	"queue.type":                      {values: []string{"SimpleCQ", "BatchCQ"}, fixed: true},
	entry.AttributeCleanup:            {values: []string{"DELETE", entry.Compaction}},
	entry.AttributeTimestampType:      {values: []string{entry.CreateTime, entry.LogAppendTime}},
	sending.AttributeMessageType:      {values: []string{sending.TypeNormal, sending.TypeFIFO, sending.TypeDelay, sending.TypeTransaction, sending.TypeMixed, sending.TypeUnspecified, sending.TypePriority, sending.TypeLite}},
	entry.AttributePartitioner:        {values: []string{string(orderkey.HashCode), string(orderkey.Murmur2), string(orderkey.CRC32), string(orderkey.FNV1a)}},
	sending.AttributeTagPolicy:        {values: []string{sending.TagsLenient, sending.TagsStrict}},
	sending.AttributeConsistency:      {values: []string{sending.Strict, sending.Available}},
	"reserve.time":                    {min: -1, max: 1<<63 - 1, stored: storedCount(time.Hour)},
	lite.AttributeExpiration:          {min: -1, max: 43200, stored: storedCount(time.Minute)},
	sending.AttributeShard:            {text: true},
	dedup.AttributeMode:               {text: true},
	dedup.AttributeTime:               {text: true, stored: storedDuration},
	dedup.AttributeCount:              {text: true},
	retention.AttributeRetentionTime:  {text: true, stored: storedDuration},
	retention.AttributeRetentionBytes: {text: true, stored: storedSize},
	retention.AttributeQueueBytes:     {text: true, stored: storedSize},
	retention.AttributeUnconsumed:     {values: []string{retention.DeleteUnconsumed, retention.KeepUnconsumed}},
	retention.AttributeCompactionLag:  {text: true, stored: storedDuration},
	retention.AttributeMaxLag:         {text: true, stored: storedDuration},
	retention.AttributeTombstoneTime:  {text: true, stored: storedDuration},

	sending.AttributeMaxTransactionTime: {text: true, stored: storedDuration},
	sending.AttributeOrderProperty:      {text: true},

	limitconfig.Messages:   {text: true, stored: storedLimit(limitconfig.Messages)},
	limitconfig.Bytes:      {text: true, stored: storedLimit(limitconfig.Bytes)},
	limitconfig.Size:       {text: true, stored: storedLimit(limitconfig.Size)},
	limitconfig.Importance: {values: []string{limitconfig.Low, limitconfig.Normal, limitconfig.High}},
}

// topicAttribute finds an attribute of topics: one of MetaQ's, or one that keeps a setting of Kafka.
func topicAttribute(name string) (a attribute, known bool) {
	if kafkaconfig.OfAttribute(name) != nil {
		return attribute{text: true}, true
	}
	a, known = topicAttributes[name]
	return a, known
}

// keepsKafkaSettings reports whether a topic has attributes for settings of Kafka, which releases before entry.FormatRetention refuse.
func keepsKafkaSettings(attributes map[string]string) bool {
	for name := range attributes {
		if strings.HasPrefix(name, kafkaconfig.AttributePrefix) {
			return true
		}
	}
	return false
}

// unsupportedValues lists attribute values that ask for a kind of storage that this version does not implement.
var unsupportedValues = map[string]string{"queue.type": "BatchCQ"}

// changeAttributes applies changes "+key" → value and "-key" → "" to a topic's
// attributes. The result is nil when there are none.
func changeAttributes(old, changes map[string]string, creating bool) (map[string]string, error) {
	out := maps.Clone(old)
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		value := changes[key]
		if key == "" || key[0] != '+' && key[0] != '-' {
			return nil, refusal.New(refusal.Internal, "wrong format key: %s: it begins with + or -", key)
		}
		name := key[1:]
		a, known := topicAttribute(name)
		_, twice := changes[otherSign(key)]
		switch {
		case twice:
			return nil, refusal.New(refusal.Internal, "key duplication: %s", name)
		case !known:
			return nil, refusal.New(refusal.Internal, "attribute %q is not known; there are %s", name, strings.Join(slices.Sorted(maps.Keys(topicAttributes)), ", "))
		case strings.HasPrefix(key, "-") && creating:
			return nil, refusal.New(refusal.Internal, "only add attribute is supported while creating topic. key: %s", name)
		case strings.HasPrefix(key, "-"):
			if _, set := out[name]; !set {
				return nil, refusal.New(refusal.Internal, "attempt to delete a nonexistent key: %s", name)
			}
			if a.fixed {
				return nil, refusal.New(refusal.Internal, "attempt to update an unchangeable attribute. key: %s", name)
			}
			delete(out, name)
			continue
		case !a.allows(value):
			return nil, refusal.New(refusal.Internal, "value %q is not possible for attribute %s: it is %s", value, name, a.describeAllowed())
		case a.fixed && !creating:
			return nil, refusal.New(refusal.Internal, "attempt to update an unchangeable attribute. key: %s", name)
		case unsupportedValues[name] == value && value != "":
			return nil, refusal.New(refusal.Internal, "attribute %s=%s is not supported by this version", name, value)
		}
		if setting := kafkaconfig.OfAttribute(name); setting != nil {
			if _, err := setting.Load(value); err != nil {
				return nil, refusal.New(refusal.InvalidParameter, "attribute %s%v", kafkaconfig.AttributePrefix, err)
			}
		}
		if out == nil {
			out = map[string]string{}
		}
		out[name] = value
	}
	if len(out) == 0 {
		return nil, nil
	}
	return out, nil
}

// otherSign turns the key "+name" into "-name", and vice versa.
func otherSign(key string) string {
	if key[0] == '+' {
		return "-" + key[1:]
	}
	return "+" + key[1:]
}

// describeAllowed describes the allowed values, for error messages.
func (a attribute) describeAllowed() string {
	if len(a.values) == 2 {
		return a.values[0] + " or " + a.values[1]
	}
	if len(a.values) > 0 {
		return "one of " + strings.Join(a.values, ", ")
	}
	return fmt.Sprintf("a number from %d to %d", a.min, a.max)
}

func (a attribute) allows(value string) bool {
	if a.text {
		return true
	}
	if len(a.values) > 0 {
		return slices.Contains(a.values, value)
	}
	n, err := strconv.ParseInt(value, 10, 64)
	return err == nil && n >= a.min && n <= a.max
}

var groupAttributes = map[string]attribute{
	breaker.AttributeMode:            {values: []string{breaker.ModeAlarm, breaker.ModeHold}},
	breaker.AttributeOpen:            {values: []string{"true", "false"}},
	clients.AttributeProgress:        {values: []string{"client", "server"}},
	clients.AttributeRetry:           {values: []string{"off", "member"}},
	popping.AttributePriorityFactor:  {max: 100},
	popping.AttributePrefetch:        {min: 1, max: 4096},
	entry.AttributeExpires:           {values: []string{"true", "false"}},
	entry.AttributeCommandsOnly:      {values: []string{"true", "false"}},
	clients.AttributeFIFOTopics:      {values: []string{clients.Ordered, clients.Parallel}},
	lite.AttributeModel:              {values: []string{lite.Shared, lite.Exclusive}},
	lite.AttributeQuota:              {min: -1, max: 1<<63 - 1},
	lite.AttributeResetOnTakeover:    {values: []string{"true", "false"}},
	lite.AttributeResetOnUnsubscribe: {values: []string{"true", "false"}},
}

// changeGroupAttributes applies "+key" → value and "-key" → "" to the attributes of a group. Keys without a sign replace the whole set of
// attributes.
func changeGroupAttributes(old, changes map[string]string) (map[string]string, error) {
	if len(changes) == 0 {
		return old, nil
	}
	out, signed := map[string]string{}, false
	for key := range changes {
		signed = signed || key != "" && (key[0] == '+' || key[0] == '-')
	}
	if signed {
		maps.Copy(out, old)
	}
	for key, value := range changes {
		name := strings.TrimPrefix(key, "+")
		if signed && strings.HasPrefix(key, "-") {
			delete(out, key[1:])
			continue
		}
		if a, ok := groupAttributes[name]; ok && !a.allows(value) {
			return nil, refusal.New(refusal.InvalidParameter, "value %q is not possible for attribute %s: it is %s", value, name, a.describeAllowed())
		}
		out[name] = value
	}
	if len(out) == 0 {
		return nil, nil
	}
	return out, nil
}
