package admin

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/transport/tracedata"
	"github.com/metaqio/metaq/message"
)

// Kinds of trace events, as clients write them.
const (
	TraceSent        = "Pub"            // a producer has sent the message
	TraceGiven       = "SubBefore"      // a consumer has received the message
	TraceConsumed    = "SubAfter"       // a consumer has finished processing the message
	TraceTransaction = "EndTransaction" // a producer has committed or rolled back
	TraceRecalled    = "Recall"         // a producer has recalled a delayed message
)

// TraceEvent is one event that a client has reported about a message. Fields that it did not report are zero.
type TraceEvent struct {
	Kind      string `json:"kind"`
	Time      int64  `json:"time,omitempty"` // ms since 1970, by the clock of the client
	MessageID string `json:"message_id"`     // unique key
	Topic     string `json:"topic,omitempty"`
	Group     string `json:"group,omitempty"`
	Client    string `json:"client,omitempty"` // the client's address
	Success   *bool  `json:"success,omitempty"`
	Cost      int64  `json:"cost_ms,omitempty"`
	Retries   int64  `json:"retries,omitempty"` // number of earlier attempts
	Outcome   string `json:"outcome,omitempty"` // result of a consumption: success, timeout, exception, null, failed
	Tag       string `json:"tag,omitempty"`
	Keys      string `json:"keys,omitempty"`
	Size      int64  `json:"size,omitempty"`         // body size in bytes
	Type      string `json:"message_type,omitempty"` // normal, half, commit, delay, order
	StoreHost string `json:"store_host,omitempty"`
	OffsetID  string `json:"offset_id,omitempty"`
	Region    string `json:"region,omitempty"`
	RequestID string `json:"request_id,omitempty"` // links a TraceGiven event to its TraceConsumed event
	// TransactionID and the following fields are set for the end of a transaction.
	TransactionID string `json:"transaction_id,omitempty"`
	State         string `json:"state,omitempty"` // COMMIT_MESSAGE, ROLLBACK_MESSAGE, UNKNOW
	FromCheck     bool   `json:"from_check,omitempty"`
}

// ParseTrace parses the body of a trace message from a client in any language. Records end with the byte 2, and their fields are separated
// by the byte 1. Older clients write fewer fields, newer ones more. Unknown and malformed records are skipped and counted in bad.
func ParseTrace(body []byte) (events []TraceEvent, bad int) {
	parsed, bad := tracedata.Parse(body)
	for _, e := range parsed {
		events = append(events, TraceEvent(e))
	}
	return events, bad
}

// maxTraceMessages is the maximum number of trace messages that Trace reads from each broker for one trace topic.
const maxTraceMessages = 64

// TraceTopics lists the topics to which clients write traces by default.
func (c *Client) TraceTopics(ctx context.Context) ([]string, error) {
	topics, err := c.Topics(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, t := range topics {
		if t.Name == message.TopicTrace || strings.HasPrefix(t.Name, message.SystemTopicPrefix+"TRACE_DATA_") {
			names = append(names, t.Name)
		}
	}
	return names, nil
}

// Trace returns the events for the message with the unique key id from the given trace topics, sorted by time. Unreadable records are
// skipped.
func (c *Client) Trace(ctx context.Context, topics []string, id string) ([]TraceEvent, error) {
	var events []TraceEvent
	for _, topic := range topics {
		messages, err := c.ByKey(ctx, topic, id, false, maxTraceMessages)
		if err != nil {
			return nil, fmt.Errorf("look for traces in %s: %w", topic, err)
		}
		for _, m := range messages {
			parsed, _ := ParseTrace(m.Body)
			for _, e := range parsed {
				if e.MessageID != id {
					continue
				}
				if host, _, err := net.SplitHostPort(m.BornHost); err == nil {
					e.Client = cmp.Or(e.Client, host)
				}
				e.Topic, e.Group = c.ns.Unwrap(e.Topic), c.ns.Unwrap(e.Group)
				events = append(events, e)
			}
		}
	}
	completeConsumedEvents(events)
	slices.SortStableFunc(events, func(a, b TraceEvent) int { return cmp.Compare(a.Time, b.Time) })
	return events, nil
}

// completeConsumedEvents fills in the group, region, retries and time of each TraceConsumed event from its TraceGiven event, because older clients
// report them only there.
func completeConsumedEvents(events []TraceEvent) {
	begun := map[string]*TraceEvent{}
	for i := range events {
		if e := &events[i]; e.Kind == TraceGiven {
			begun[e.RequestID] = e
		}
	}
	for i := range events {
		e := &events[i]
		b := begun[e.RequestID]
		if e.Kind != TraceConsumed || b == nil {
			continue
		}
		e.Group, e.Region, e.Retries = cmp.Or(e.Group, b.Group), cmp.Or(e.Region, b.Region), b.Retries
		if e.Time == 0 && b.Time != 0 {
			e.Time = b.Time + e.Cost
		}
	}
}
