package messaging

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/message"
)

// Outcome is the result of sending one message of a batch.
type Outcome struct {
	Sent    *Sent            `json:"sent,omitempty"`
	Problem *problem.Problem `json:"error,omitempty"`
}

// needsOwnRequest reports whether a message needs a feature that the broker does not support in batches.
func (p *encoded) needsOwnRequest(t *entry.Topic) bool {
	for name := range message.Properties(p.properties) {
		switch string(name) {
		case message.PropertyDelayLevel, message.PropertyTimerDelaySec, message.PropertyTimerDelayMs, message.PropertyTimerDeliverMs, message.PropertyPriority:
			return true
		}
	}
	config, _ := t.On(p.to.Shard)
	return config.Attributes["dedup"] != "" || strings.HasPrefix(t.Name, "%") // a duplicate has an offset of its own
}

// memberBytes is more than a message takes in a batch besides its body and properties.
const memberBytes = 32

// bundle groups messages into batches, and returns their indexes. Messages for one queue keep their order.
func bundle(list []encoded, t *entry.Topic, maxBytes int) (bundles [][]int) {
	type open struct{ bundle, free int }
	last := map[gateway.Queue]open{}
	for i := range list {
		p := &list[i]
		to, size := p.to, len(p.body)+len(p.properties)+memberBytes
		if p.needsOwnRequest(t) {
			size = maxBytes
		}
		o := last[to]
		if size > o.free {
			o, bundles = open{len(bundles), maxBytes}, append(bundles, nil)
		}
		bundles[o.bundle], last[to] = append(bundles[o.bundle], i), open{o.bundle, o.free - size}
	}
	return bundles
}

// busiestFirst puts a bundle of the shard that gets the most messages in front. That shard's limits decide on the whole request, so no other shard
// is charged more than one that could have refused.
func busiestFirst(bundles [][]int, list []encoded) [][]int {
	counts, first := map[string]int{}, 0
	for i := range list {
		counts[list[i].to.Shard]++
	}
	for i, members := range bundles {
		if counts[list[members[0]].to.Shard] > counts[list[bundles[first][0]].to.Shard] {
			first = i
		}
	}
	if first == 0 {
		return bundles
	}
	return slices.Concat(bundles[first:first+1], bundles[:first], bundles[first+1:])
}

// withoutBody returns the error for a missing body. A missing body is not treated as empty, because an empty body deletes its key in a
// compacted topic.
func withoutBody(i int) error {
	return invalid(`messages[%d] has no body, so nothing was stored: give it body or body_base64, or "body": "" for an empty message`, i)
}

// SendAll stores messages, batched by queue. Rate limits admit all or none. It returns an error if none was stored. Otherwise it stops at the first error to preserve
// order, and the outcomes say which messages were stored.
func (s *Service) SendAll(ctx context.Context, c *broker.Caller, topic string, messages []Outgoing) ([]Outcome, error) {
	session, err := s.producer(c, topic)
	if err != nil {
		return nil, err
	}
	maxBytes, list, ids := s.catalog.Config().MaxMessageBytes, make([]encoded, len(messages)), make([]string, len(messages))
	for i, o := range messages {
		if o.Body == nil && o.BodyBase64 == nil {
			return nil, withoutBody(i)
		}
		o.ID = cmp.Or(o.ID, o.Properties[message.PropertyUniqueKey], message.NewUniqueKey())
		if list[i], err = o.encode(maxBytes); err != nil {
			return nil, refusal.New(refusal.Of(err).Reason, "messages[%d]: %v", i, err)
		}
		ids[i] = o.ID
	}
	route, err := session.Route(ctx, topic)
	for i := 0; i < len(list) && err == nil; i++ {
		list[i].to, err = route.Choose(list[i].to, route.KeyOf(list[i].properties))
	}
	if err != nil {
		return nil, err
	}
	outcomes := make([]Outcome, len(messages))
	for n, members := range busiestFirst(bundle(list, &route.Topic, maxBytes), list) {
		var sent sending.Sent
		if err == nil {
			r := join(topic, list, members)
			r.Follows = n > 0
			sent, err = session.Send(ctx, list[members[0]].to.Shard, r)
		}
		if err != nil && n == 0 {
			return nil, err
		}
		for k, i := range members {
			if err != nil {
				outcomes[i].Problem = problem.Of(err)
				continue
			}
			outcomes[i].Sent = new(sentOf(list[i].to.Shard, &sent, k))
			outcomes[i].Sent.ID = ids[i]
		}
		if err != nil {
			err = NotAttempted()
		}
	}
	return outcomes, nil
}

// Incomplete returns the error of a request of which some outcomes are failures, or nil. items are the results for the client.
func Incomplete(outcomes []Outcome, items any) error {
	var cause *problem.Problem
	stored := 0
	for _, o := range outcomes {
		if o.Problem == nil {
			stored++
		} else if cause == nil || cause.Code == codeNotAttempted {
			cause = o.Problem
		}
	}
	if cause == nil {
		return nil
	}
	p := *cause
	if stored > 0 {
		status := cause.Status
		if status == http.StatusTooManyRequests { // which promises that nothing has taken effect
			status = http.StatusServiceUnavailable
		}
		p = *problem.New(status, "partly-stored", fmt.Sprintf("only %d of %d are stored: %s", stored, len(outcomes), cause.Cause), "send those again that items shows with an error, or without a copy")
		p.Limit, p.Setting, p.RetryAfterMillis = cause.Limit, cause.Setting, cause.RetryAfterMillis
	}
	return p.WithItems(items)
}

const codeNotAttempted = "not-attempted"

// NotAttempted is the error of a message that must not overtake a failed one.
func NotAttempted() error {
	return problem.New(http.StatusFailedDependency, codeNotAttempted, "another message of the request has failed", "send it again")
}

// join is the request for the messages of a bundle.
func join(topic string, list []encoded, members []int) *sending.Request {
	first := list[members[0]]
	if len(members) == 1 {
		return SendRequest(topic, first.to.ID, false, first.properties, first.body)
	}
	var body []byte
	for _, i := range members {
		body = message.AppendBatchMember(body, 0, list[i].body, list[i].properties)
	}
	return SendRequest(topic, first.to.ID, true, nil, body)
}
