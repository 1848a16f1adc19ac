package journey

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/tracedata"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Kind is the kind of a [Step].
type Kind string

// Kinds of steps that are events, and have a time.
const (
	Sent          Kind = "sent"     // by the producer's clock
	Prepared      Kind = "prepared" // as the half message of a transaction
	Delayed       Kind = "delayed"
	Stored        Kind = "stored"
	SentBack      Kind = "sent-back" // a consumer has asked for a retry
	Retried       Kind = "retried"   // the retry is in the group's queue
	Dead          Kind = "dead"
	Resent        Kind = "resent"
	Delivered     Kind = "delivered" // this and the next two come from a consumer's trace
	Handled       Kind = "handled"
	HandlerFailed Kind = "handler-failed"
)

// Kinds of steps that are current states. The last step in a group has one of these kinds, or Dead.
const (
	RetryPending Kind = "retry-pending"
	Waiting      Kind = "waiting"
	NoConsumer   Kind = "no-consumer"
	InFlight     Kind = "in-flight"
	Uncommitted  Kind = "uncommitted" // by a Kafka group, whose deliveries are unknown
	Passed       Kind = "passed"      // acknowledged, or skipped by a reset
	Filtered     Kind = "filtered"
	Broadcast    Kind = "broadcast"
	Recalled     Kind = "recalled"  // the retry, or the delayed message, was recalled
	Held         Kind = "held"      // an operator keeps all messages from the group
	Dismissed    Kind = "dismissed" // the dead letter
)

// Expired is the reason for the retry of a popped message.
const Expired = "EXPIRED"

// maxGroups bounds the groups of a journey.
const maxGroups = 50

// Query names a message, or any of its retries or dead letters.
type Query struct {
	manage.Ref
	Group string `query:"group" maxLength:"255" doc:"Only this group."`
	Limit int    `query:"limit" minimum:"0" maximum:"50" doc:"Of groups; 50 unless given."`
}

// Journey is the delivery history of a message.
type Journey struct {
	ID            string `json:"id"`
	Topic         string `json:"topic"`
	Steps         []Step `json:"steps" doc:"Until it was in its queue."`
	Groups        []Path `json:"groups"`
	Binding       string `json:"binding,omitempty" cbor:"-" doc:"That has copied it into its topic."`
	Copies        []Copy `json:"copies,omitempty" cbor:"-" doc:"In other topics, the oldest first."`
	GroupsOmitted int    `json:"groups_omitted"`
	Incomplete    bool   `json:"incomplete" doc:"Steps may be missing: it has no ID, is partly deleted, or has too many copies."`
}

// Path is the part of a journey in one group.
type Path struct {
	Group string `json:"group"`
	Steps []Step `json:"steps"`
}

// Step is an event, or the present state.
type Step struct {
	Kind    Kind        `json:"kind" enum:"sent,prepared,delayed,stored,sent-back,retried,dead,resent,delivered,handled,handler-failed,retry-pending,waiting,no-consumer,in-flight,passed,filtered,broadcast,recalled,uncommitted,held,dismissed"`
	Time    time.Time   `json:"time,omitzero" doc:"Of retry-pending, when it is due."`
	Attempt int32       `json:"attempt,omitempty" doc:"From 1."`
	Client  string      `json:"client,omitempty"`
	Reason  string      `json:"reason,omitempty"`
	Error   string      `json:"error,omitempty" cbor:"-" doc:"That the consumer has reported for a failed attempt; only its kind if bodies are hidden."`
	Message *manage.Ref `json:"message,omitempty" doc:"The copy that was stored."`
}

// Of returns the journey of a message to a caller who may view it. It reads the disk, within the budget for searches.
func Of(ctx context.Context, m *manage.Service, b *browse.Service, c *broker.Caller, q Query) (Journey, error) {
	if err := m.Admit(c, admission.View, admission.Topic.Any()); err != nil {
		return Journey{}, err
	}
	q.Limit = min(cmp.Or(max(q.Limit, 0), maxGroups), maxGroups)
	j, err := fromLog.On(ctx, m, c, q.Shard, q)
	if err != nil {
		return j, err
	}
	j.addErrors(ctx, b, c, q.Ref)
	if j.ID == "" {
		return j, nil
	}
	j.addCopies(ctx, b, c, q.Ref)
	events, _ := b.Trace(ctx, c, j.ID, "") // traces are a bonus: clients drop them freely, too
	for i := range j.Groups {
		j.Groups[i].addTraces(events)
	}
	return j, nil
}

// addTraces inserts the trace events of the group's consumers, in time order, before the last step.
func (p *Path) addTraces(events []tracedata.TraceEvent) {
	requests := map[string]bool{} // older clients name the group only before they consume
	for _, e := range events[max(len(events)-2*maxCopies, 0):] {
		step := Step{Kind: HandlerFailed, Time: moment(e.Time), Client: e.Client, Reason: e.Outcome}
		switch {
		case e.Kind == tracedata.Given && e.Group == p.Group:
			step.Kind, step.Attempt, requests[e.RequestID] = Delivered, int32(e.Retries)+1, true
		case e.Kind != tracedata.Consumed || e.Group != p.Group && !requests[e.RequestID]:
			continue
		case e.Success != nil && *e.Success:
			step.Kind, step.Reason = Handled, ""
		}
		at := 0
		for at < len(p.Steps)-1 && p.Steps[at].precedes(step) {
			at++
		}
		p.Steps = slices.Insert(p.Steps, at, step)
	}
}

// precedes orders a step and a consumer's report. Within one millisecond, a consumer fails before it sends back.
func (s Step) precedes(report Step) bool {
	return s.Time.Before(report.Time) || s.Time.Equal(report.Time) && s.Kind != SentBack && s.Kind != Dead
}

// moment converts Unix milliseconds, which may come from a client. A time that JSON cannot represent is treated as unknown.
func moment(ms int64) time.Time {
	if t := time.UnixMilli(ms).UTC(); ms > 0 && t.Year() <= 9999 {
		return t
	}
	return time.Time{}
}
