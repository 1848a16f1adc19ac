package tracedata

import (
	"slices"
	"strconv"
	"strings"
)

// Kinds of trace events, as clients write them.
const (
	Sent        = "Pub"            // a producer has sent the message
	Given       = "SubBefore"      // a consumer has got it
	Consumed    = "SubAfter"       // a consumer is done with it
	Transaction = "EndTransaction" // a producer has decided
	Recalled    = "Recall"         // a producer has taken a delayed message back
)

// TraceEvent is one event that a client reports about a message. Fields that the client omits are zero.
// The public type of this name in client/admin has the same fields, and the HTTP API names a schema after it.
type TraceEvent struct {
	Kind      string `json:"kind"`
	Time      int64  `json:"time,omitempty"` // ms since 1970, by the clock of the client
	MessageID string `json:"message_id"`     // unique key
	Topic     string `json:"topic,omitempty"`
	Group     string `json:"group,omitempty"`
	Client    string `json:"client,omitempty"` // its address
	Success   *bool  `json:"success,omitempty"`
	Cost      int64  `json:"cost_ms,omitempty"`
	Retries   int64  `json:"retries,omitempty"` // before this one
	Outcome   string `json:"outcome,omitempty"` // of a consumption: success, timeout, exception, null, failed
	Tag       string `json:"tag,omitempty"`
	Keys      string `json:"keys,omitempty"`
	Size      int64  `json:"size,omitempty"`         // of the body
	Type      string `json:"message_type,omitempty"` // normal, half, commit, delay, order
	StoreHost string `json:"store_host,omitempty"`
	OffsetID  string `json:"offset_id,omitempty"`
	Region    string `json:"region,omitempty"`
	RequestID string `json:"request_id,omitempty"` // joins SubBefore and SubAfter
	// Of the end of a transaction:
	TransactionID string `json:"transaction_id,omitempty"`
	State         string `json:"state,omitempty"` // COMMIT_MESSAGE, ROLLBACK_MESSAGE, UNKNOW
	FromCheck     bool   `json:"from_check,omitempty"`
}

// Separators of trace data.
const (
	traceRecordEnd = "\x02"
	traceFieldEnd  = "\x01"
)

// Parse reads the body of a trace message as the clients of all languages write it: records that end with the byte 2, of fields
// that are separated by the byte 1. Older clients write fewer fields, newer ones more. bad counts the records that are none of those
// known, or broken; the others are read all the same.
func Parse(body []byte) (events []TraceEvent, bad int) {
	for record := range strings.SplitSeq(string(body), traceRecordEnd) {
		if record == "" {
			continue
		}
		if e, ok := parseRecord(record); ok {
			events = append(events, e)
		} else {
			bad++
		}
	}
	return events, bad
}

// traceLayout says which field of a record is what; in the order of the record.
type traceLayout struct {
	least  int // fields that every client writes, with that of the kind
	fields []func(e *TraceEvent, text string) bool
}

// Clients write "null" for what they do not have; the C++ client writes "dKey" for the keys of a message that has none.
func traceText(at func(e *TraceEvent) *string) func(e *TraceEvent, text string) bool {
	return func(e *TraceEvent, text string) bool {
		if text != "null" {
			*at(e) = text
		}
		return true
	}
}

func traceNumber(at func(e *TraceEvent) *int64) func(e *TraceEvent, text string) bool {
	return func(e *TraceEvent, text string) bool {
		n, err := strconv.ParseInt(text, 10, 64)
		*at(e) = n
		return err == nil
	}
}

func traceName(names []string, at func(e *TraceEvent) *string) func(e *TraceEvent, text string) bool {
	return func(e *TraceEvent, text string) bool {
		n, err := strconv.Atoi(text)
		*at(e) = text
		if err == nil && n >= 0 && n < len(names) {
			*at(e) = names[n]
		}
		return err == nil
	}
}

// The fields of all kinds.
var (
	traceTime    = traceNumber(func(e *TraceEvent) *int64 { return &e.Time })
	traceCost    = traceNumber(func(e *TraceEvent) *int64 { return &e.Cost })
	traceSize    = traceNumber(func(e *TraceEvent) *int64 { return &e.Size })
	traceRetries = traceNumber(func(e *TraceEvent) *int64 { return &e.Retries })

	traceRegion   = traceText(func(e *TraceEvent) *string { return &e.Region })
	traceGroup    = traceText(func(e *TraceEvent) *string { return &e.Group })
	traceTopic    = traceText(func(e *TraceEvent) *string { return &e.Topic })
	traceID       = traceText(func(e *TraceEvent) *string { return &e.MessageID })
	traceTag      = traceText(func(e *TraceEvent) *string { return &e.Tag })
	traceKeys     = traceText(func(e *TraceEvent) *string { return &e.Keys })
	traceHost     = traceText(func(e *TraceEvent) *string { return &e.StoreHost })
	traceOffsetID = traceText(func(e *TraceEvent) *string { return &e.OffsetID })
	traceClient   = traceText(func(e *TraceEvent) *string { return &e.Client })
	traceRequest  = traceText(func(e *TraceEvent) *string { return &e.RequestID })
	traceTxn      = traceText(func(e *TraceEvent) *string { return &e.TransactionID })
	traceState    = traceText(func(e *TraceEvent) *string { return &e.State })

	traceType    = traceName([]string{"normal", "half", "commit", "delay", "order"}, func(e *TraceEvent) *string { return &e.Type })
	traceOutcome = traceName([]string{"success", "timeout", "exception", "null", "failed"}, func(e *TraceEvent) *string { return &e.Outcome })
)

func traceSuccess(e *TraceEvent, text string) bool {
	ok := strings.EqualFold(text, "true")
	e.Success = &ok
	return ok || strings.EqualFold(text, "false")
}

func traceFromCheck(e *TraceEvent, text string) bool {
	e.FromCheck = strings.EqualFold(text, "true")
	return true
}

// traceClientKeys reads the keys of a consumer's record.
func traceClientKeys(e *TraceEvent, text string) bool {
	return text == "dKey" || traceKeys(e, text)
}

// traceLayouts are the records behind the kind; semantics are those of RocketMQ's TraceDataEncoder, and of the Go and C++ clients.
var traceLayouts = map[string]traceLayout{
	Sent: {13, []func(e *TraceEvent, text string) bool{
		traceTime, traceRegion, traceGroup, traceTopic, traceID, traceTag, traceKeys, traceHost, traceSize, traceCost, traceType,
		traceOffsetID, traceSuccess, traceClient,
	}},
	Given: {7, []func(e *TraceEvent, text string) bool{
		traceTime, traceRegion, traceGroup, traceRequest, traceID, traceRetries, traceClientKeys, traceClient,
	}},
	Consumed: {5, []func(e *TraceEvent, text string) bool{
		traceRequest, traceID, traceCost, traceSuccess, traceClientKeys, traceOutcome, traceTime, traceGroup,
	}},
	Transaction: {13, []func(e *TraceEvent, text string) bool{
		traceTime, traceRegion, traceGroup, traceTopic, traceID, traceTag, traceKeys, traceHost, traceType, traceTxn, traceState, traceFromCheck,
	}},
	Recalled: {7, []func(e *TraceEvent, text string) bool{traceTime, traceRegion, traceGroup, traceTopic, traceID, traceSuccess}},
}

// oldSent is the record of a producer that does not know the offset id.
const oldSent = 13

func parseRecord(record string) (e TraceEvent, ok bool) {
	fields := strings.Split(record, traceFieldEnd)
	layout, known := traceLayouts[fields[0]]
	if !known || len(fields) < layout.least {
		return e, false
	}
	e.Kind = fields[0]
	if e.Kind == Sent && len(fields) == oldSent {
		fields = slices.Insert(fields, oldSent-1, "null")
	}
	for i, read := range layout.fields[:min(len(layout.fields), len(fields)-1)] {
		if !read(&e, fields[i+1]) {
			return e, false
		}
	}
	return e, true
}
