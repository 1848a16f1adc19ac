package audit

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/base/spelling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Bounds of an event, in bytes.
const (
	maxName  = 512
	maxState = 8 << 10
)

// Server is the user of a change that the server has made by itself.
const Server = "(server)"

// Change describes an action to audit, with the state before and after the action.
type Change struct {
	Action, Kind, Name string // like "delete", "topic", "orders"
	Before, After      any    // are kept as JSON, so they must have no secrets; nil: there was, or is, nothing
	Personal           any    // what Before masks, such as an e-mail address; only those who manage users see it
	Routine            bool   `cbor:",omitempty"` // it only follows from a client's routine work
}

// Event is an audited change in its stored form.
type Event struct {
	ID       string    `json:"id" doc:"Sorts by time."`
	Time     time.Time `json:"time"`
	User     string    `json:"user,omitempty" doc:"Absent if nobody had signed in."`
	Token    string    `json:"token,omitempty" doc:"The ID of the API token that was used."`
	Key      string    `json:"key,omitempty" doc:"The ID of the access key that was used."`
	Address  string    `json:"address,omitempty"`
	Protocol string    `json:"protocol,omitempty"`
	Shard    string    `json:"shard"`
	Class    Class     `json:"class,omitempty" enum:"changes,reads,routine"`
	Action   string    `json:"action"`
	Kind     string    `json:"kind"`
	Name     string    `json:"name"`
	Before   string    `json:"before,omitempty" doc:"JSON."`
	After    string    `json:"after,omitempty" doc:"JSON."`
	Cut      bool      `json:"cut,omitempty" doc:"Before or after is shortened: get the single event."`
	Personal string    `json:"personal,omitempty" doc:"JSON: what before masks. Only in a single event, for those who manage users."`
}

// ShownName returns the event's name for display, with the dots in topic and group names restored.
func (e *Event) ShownName() string {
	switch e.Kind {
	case "application":
		return names.ShownKey(e.Name)
	case "alarm-rule":
		return strings.ReplaceAll(e.Name, "|", ".")
	}
	return names.Shown(e.Kind, e.Name)
}

// Kinds lists the kinds of what can be changed.
var Kinds = []string{
	"alarm", "alarm-rule", "application", "binding", "branch", "cluster", "environment", "exchange", "group", "kafka-transaction", "key", "kv", "node", "producer", "receiver",
	"route", "rule", "setting", "shard", "silence", "timer", "token", "topic", "transaction", "user",
}

// Query selects events; an empty field matches all.
type Query struct {
	Class  Class  `query:"class" enum:"changes,reads,routine" doc:"Reads are those of bodies. Routine is what the clients of AMQP and STOMP declare and delete." cbor:",omitempty"`
	Kind   string `query:"kind"`
	Name   string `query:"name"`
	User   string `query:"user"`
	Cursor string `query:"cursor" doc:"The field next of the previous page."`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// Check refuses a kind that no event has.
func (q *Query) Check() error {
	if q.Kind == "" || slices.Contains(Kinds, q.Kind) {
		return nil
	}
	why := &refusal.Error{Reason: refusal.InvalidParameter, Text: fmt.Sprintf("%.60q is no kind of change: use %s", q.Kind, strings.Join(Kinds, ", "))}
	if nearest := spelling.Nearest(clip(q.Kind, maxName), Kinds); nearest != "" {
		why.Next = fmt.Sprintf("did you mean %q?", nearest)
	}
	return why
}

func (q *Query) matches(e *Event) bool {
	return (q.Class == "" || q.Class == e.Class) && (q.Kind == "" || q.Kind == e.Kind) && (q.Name == "" || q.Name == e.Name || q.Name == e.ShownName()) &&
		(q.User == "" || q.User == e.User) && (q.Cursor == "" || e.ID < q.Cursor)
}

// encode returns a state as JSON. One that is too long becomes a string with its beginning, and is also returned whole.
func encode(state any) (text string, whole []byte) {
	b, err := json.Marshal(state)
	switch {
	case err != nil:
		return encode(err.Error())
	case string(b) == "null":
		return "", nil
	case len(b) > maxState:
		text, _ = encode(fmt.Sprintf("%s… (%d bytes, the limit is %d)", clip(string(b), maxState/3), len(b), maxState))
		return text, b
	}
	return string(b), nil
}

func clip(s string, bytes int) string { return strings.ToValidUTF8(s[:min(len(s), bytes)], "") }
