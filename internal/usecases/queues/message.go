package queues

import (
	"bytes"
	"encoding/json"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/message"
)

// The properties in which a stored message has those fields of [Message] that its sender chooses. Its routing key is its tag if a tag can hold it. Part of the on-disk format.
const (
	propertyRoutingKey = OwnPrefix + "ROUTING_KEY" // escaped as in a URL
	propertyExpiration = OwnPrefix + "EXPIRATION"  // ms
	propertyPriority   = OwnPrefix + "PRIORITY"
)

// OwnPrefix begins the names of MetaQ's own properties.
const OwnPrefix = "METAQ_"

// Message is a message as exchanges and queues know it.
type Message struct {
	Exchange, RoutingKey string
	FurtherKeys          []string // by which it is routed too
	OpenKeys             int      // how many of the first FurtherKeys consumers may see
	sealedKeys           string   // the other FurtherKeys, as they are stored
	FurtherHeaders       []string // the names of headers that are not among Properties; they are not stored
	Expiration           *int64   // ms
	Priority             uint8
	Deaths               []Death // the latest first
	Waited               int64   // ms, for which an exchange has delayed it; Properties has it too
	// Properties has all other properties, encoded as in a record. Headers exchanges look at them.
	Properties []byte
	Body       []byte
	SysFlag    int32 // says how a producer of another protocol has compressed the body
}

// IsUserProperty reports whether a property of this name means nothing to the server.
func IsUserProperty(name []byte) bool {
	return !sending.Reserved(name) && !sending.DirectsDelivery(name) && !sending.Vouched(name) && !bytes.HasPrefix(name, []byte(OwnPrefix))
}

// appendProperties appends all properties of the stored message, with a new unique key.
func (m *Message) appendProperties(dst []byte) []byte {
	dst = append(message.AppendUniqueKey(append(dst, message.PropertyUniqueKey+"\x01"...)), 2)
	if strings.ContainsAny(m.RoutingKey, "\x01\x02") {
		dst = message.AppendProperty(dst, propertyRoutingKey, url.PathEscape(m.RoutingKey))
	} else {
		dst = message.AppendProperty(dst, message.PropertyTags, m.RoutingKey)
	}
	dst = message.AppendProperty(dst, sending.PropertyExchange, url.PathEscape(m.Exchange))
	if m.Expiration != nil {
		dst = message.AppendProperty(dst, propertyExpiration, strconv.FormatInt(*m.Expiration, 10))
	}
	if m.Priority > 0 {
		dst = message.AppendProperty(dst, propertyPriority, strconv.Itoa(int(m.Priority)))
	}
	if len(m.Deaths) > 0 {
		text, _ := json.Marshal(m.Deaths) // it has only plain types
		dst = message.AppendProperty(dst, sending.PropertyDeaths, string(text))
	}
	if len(m.FurtherKeys) > 0 {
		keys := url.Values{"open": m.FurtherKeys[:m.OpenKeys], "blind": m.unsealedKeys()[m.OpenKeys:]}
		if m.sealedKeys != "" {
			keys.Set("sealed", m.sealedKeys)
		}
		dst = message.AppendProperty(dst, sending.PropertyFurtherKeys, keys.Encode())
	}
	return append(dst, m.Properties...)
}

// messageOf reads a record of a queue. Any protocol may have sent it, so a wrong property counts as absent. Properties has all its properties.
func messageOf(q *Queue, r *message.Record) Message {
	r = overflow.Whole(r)
	m := Message{Properties: r.Properties, Body: r.Body, SysFlag: r.SysFlag & (message.FlagCompressed | message.FlagCompressionMask)}
	hasKey := false
	for name, value := range message.Properties(r.Properties) {
		switch string(name) {
		case message.PropertyTags:
			m.RoutingKey, hasKey = string(value), true
		case propertyRoutingKey:
			m.RoutingKey, hasKey = unescape(value), true
		case sending.PropertyExchange:
			m.Exchange = unescape(value)
		case propertyExpiration:
			if ms, err := strconv.ParseInt(string(value), 10, 64); err == nil && ms >= 0 {
				m.Expiration = &ms
			}
		case propertyPriority, message.PropertyPriority:
			n, _ := strconv.ParseUint(string(value), 10, 8)
			m.Priority = uint8(n)
		case sending.PropertyWaited:
			m.Waited, _ = strconv.ParseInt(string(value), 10, 64)
		case sending.PropertyDeaths:
			m.Deaths = parseDeaths(value)
		case sending.PropertyFurtherKeys:
			keys, _ := url.ParseQuery(string(value))
			m.FurtherKeys, m.OpenKeys = slices.Concat(keys["open"], keys["blind"]), len(keys["open"])
			m.sealedKeys = keys.Get("sealed")
		}
	}
	if !hasKey && m.Exchange == "" && len(m.FurtherKeys) == 0 && m.sealedKeys == "" { // another protocol has sent it
		m.RoutingKey = q.Name
	}
	return m
}

func unescape(value []byte) string {
	text, _ := url.PathUnescape(string(value))
	return text
}

// withoutServerProperties returns the properties of a stored message that a copy keeps: those of users and of protocols, and the keys.
func withoutServerProperties(properties []byte) (kept []byte) {
	for name, value := range message.Properties(properties) {
		switch string(name) {
		case sending.PropertyExchange, propertyRoutingKey, propertyExpiration, propertyPriority, sending.PropertyDeaths, sending.PropertyFurtherKeys, message.PropertyBinding:
		case message.PropertyKeys, message.PropertyTraceContext:
			kept = message.AppendProperty(kept, string(name), string(value))
		default:
			if !sending.Reserved(name) && !sending.DirectsDelivery(name) {
				kept = message.AppendProperty(kept, string(name), string(value))
			}
		}
	}
	return kept
}

// milliseconds converts a duration of any size.
func milliseconds(ms int64) time.Duration {
	return time.Duration(min(ms, math.MaxInt64/2/int64(time.Millisecond))) * time.Millisecond
}
