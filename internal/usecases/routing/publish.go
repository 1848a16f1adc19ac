package routing

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// maxParallelTopics bounds the destinations to which one request sends at a time.
const maxParallelTopics = 16

// Published is the outcome of a message that was given to an exchange.
type Published struct {
	ID     string `json:"id" doc:"Of all its copies."`
	Copies []Copy `json:"copies" doc:"Empty if no binding has matched. The message is then stored nowhere."`
}

// Copy is the outcome of one copy.
type Copy struct {
	Topic   string `json:"topic"`
	Binding string `json:"binding"`
	messaging.Outcome
	Skipped    string      `json:"skipped,omitempty" doc:"Why the copy is a dead letter of a binding on its way, which is paused or stopped. Do not publish it again."`
	DeadLetter *manage.Ref `json:"dead_letter,omitempty" doc:"Where a skipped copy is stored."`
}

// pendingCopy is a copy that is to be sent.
type pendingCopy struct {
	message messaging.Outgoing
	graph.Match
	result *Copy
}

// Publish routes messages from an exchange, and returns when all copies have an outcome. An error says that nothing was stored.
func (s *Service) Publish(ctx context.Context, c *broker.Caller, exchange string, messages []messaging.Outgoing) ([]Published, error) {
	if err := s.manage.Admit(c, admission.Send, admission.Exchange.Named(exchange)); err != nil {
		return nil, err
	}
	if s.graph().Exchange(exchange) == nil {
		return nil, noExchange(exchange)
	}
	results, byTopic, total := make([]Published, len(messages)), map[string][]pendingCopy{}, 0
	walk := s.graph().NewWalk(s.opts.Graph.Check)
	for i, o := range messages {
		o.ID = cmp.Or(o.ID, o.Properties[message.PropertyUniqueKey], message.NewUniqueKey())
		properties, err := s.checkPublished(&o)
		if err != nil {
			return nil, refusal.New(refusal.Of(err).Reason, "messages[%d]: %v", i, err)
		}
		m := graph.MessageOf(properties)
		m.MayWait = true
		matches := s.match(walk, graph.ExchangeNode(exchange), &m)
		if delays := walk.Delays(); len(delays) > 0 {
			return nil, invalid("messages[%d]: exchange %s delays only the messages of AMQP and STOMP: use delay_ms instead of the property %s", i, delays[0].Exchange, graph.DelayHeader)
		}
		if total += len(matches); total > MaxFanOut {
			return nil, invalid("the messages up to messages[%d] would have %d copies, and the limit of a request is %d: nothing was stored", i, total, MaxFanOut)
		}
		results[i] = Published{o.ID, make([]Copy, len(matches))}
		for k, match := range matches {
			topic, result := string(match.Path.Binding.To), &results[i].Copies[k]
			result.Topic, result.Binding = topic, match.Path.Binding.Name
			byTopic[topic] = append(byTopic[topic], pendingCopy{o, match, result})
		}
	}
	topics := slices.Sorted(maps.Keys(byTopic))
	panics.Parallel(len(topics), maxParallelTopics, func(i int) { s.sendCopies(ctx, c, topics[i], byTopic[topics[i]]) })
	return results, nil
}

// Incomplete returns the error of a publish that has left a message without a copy, or a copy outside its topic. Otherwise it returns nil.
func Incomplete(results []Published) error {
	var outcomes []messaging.Outcome
	withheld := ""
	for i, one := range results {
		if len(one.Copies) == 0 {
			outcomes = append(outcomes, messaging.Outcome{Problem: problem.New(http.StatusUnprocessableEntity, "unrouted",
				fmt.Sprintf("no binding matches messages[%d], so it is stored nowhere", i), "its routing key is the tag")})
		}
		for _, c := range one.Copies {
			outcomes, withheld = append(outcomes, c.Outcome), cmp.Or(withheld, c.Skipped)
		}
	}
	err := messaging.Incomplete(outcomes, results)
	if err == nil && withheld != "" {
		return problem.New(http.StatusConflict, "withheld", withheld, "do not publish it again").WithItems(results)
	}
	return err
}

// PublishJSON is Publish for one message in JSON, which a request of the classic protocol has carried.
func (s *Service) PublishJSON(ctx context.Context, c *broker.Caller, exchange string, body []byte) ([]byte, error) {
	var m messaging.Outgoing
	if err := json.Unmarshal(body, &m); err != nil {
		return nil, invalid("the body is no message: %.200v", err)
	}
	results, err := s.Publish(ctx, c, exchange, []messaging.Outgoing{m})
	if err != nil {
		return nil, err
	}
	return json.Marshal(results[0])
}

// checkPublished refuses a message that no topic would take, or that names its own place. It returns the encoded properties.
func (s *Service) checkPublished(o *messaging.Outgoing) ([]byte, error) {
	if o.Shard != "" || o.Queue != nil {
		return nil, invalid("a message for an exchange names no shard and no queue")
	}
	if o.Body == nil && o.BodyBase64 == nil {
		return nil, invalid(`it has no body: give it body or body_base64, or "body": "" for an empty message`)
	}
	given := o.Properties
	o.Properties = map[string]string{}
	for name, value := range given {
		if sending.LeadsElsewhere([]byte(name)) {
			return nil, invalid("the property %s would lead the copies elsewhere than to their destinations", name)
		}
		if kept := sending.Unvouched(name, []byte(value)); len(kept) > 0 || value == "" { // a binding vouches for its copies
			o.Properties[name] = string(kept)
		}
	}
	return o.Check(s.control.Config().MaxMessageBytes)
}

// sendCopies sends the copies for one topic in their order, and stops at the first that fails.
func (s *Service) sendCopies(ctx context.Context, publisher *broker.Caller, topic string, copies []pendingCopy) {
	var failed error
	for len(copies) > 0 {
		first, count := copies[0].Path, 1
		for count < len(copies) && first.Stop == nil && copies[count].Path.Stop == nil && actAlike(copies[count].Path.Binding, first.Binding) {
			count++
		}
		var outcomes []messaging.Outcome
		switch {
		case failed != nil:
		case first.Stop == nil:
			outcomes, failed = s.sendAs(ctx, publisher, topic, copies[:count])
		default:
			if failed = s.withhold(ctx, publisher, &copies[0]); failed == nil {
				outcomes = make([]messaging.Outcome, 1)
			}
		}
		for i, one := range copies[:count] {
			if outcomes == nil {
				one.result.Problem = problem.Of(failed)
				continue
			}
			one.result.Outcome = outcomes[i]
			if one.result.Problem == nil {
				one.Path.Count(1)
			} else {
				failed = one.result.Problem
			}
		}
		copies = copies[count:]
		if failed != nil {
			failed = messaging.NotAttempted()
		}
	}
}

// actAlike reports whether two bindings have the same rights.
func actAlike(a, b *graph.Binding) bool { return a.Creator == b.Creator && a.Declared == b.Declared }

// withhold stores a copy as a dead letter, and notes that in its result.
func (s *Service) withhold(ctx context.Context, publisher *broker.Caller, c *pendingCopy) error {
	sender := Withholder(publisher)
	session := s.opts.Gateway.Open(*sender, nil)
	r, err := c.message.Request(c.result.Topic, s.control.Config().MaxMessageBytes)
	if err != nil {
		return err
	}
	out := gateway.Outgoing{Request: r}
	t, _ := s.control.CatalogTopic(c.result.Topic)
	if route, err := session.RouteTo(t); err == nil {
		out.To, out.Err = route.Choose(gateway.Queue{ID: -1}, route.KeyOf(r.Properties))
	}
	s.Withhold(&out, &c.Match, sender)
	if out.Err == nil {
		session.SendAll(ctx, []*gateway.Outgoing{&out})
	}
	if out.Err != nil {
		return out.Err
	}
	group := names.ShownGroup(letters.BindingGroup(c.Path.Stopped.Name))
	c.result.Skipped = fmt.Sprintf("%v; the copy is kept as a dead letter, which `metaq dead-letter resend --group %s` delivers", c.Path.Stop, group)
	c.result.DeadLetter = &manage.Ref{Shard: out.To.Shard, Position: int64(out.Sent.Positions[0])}
	return nil
}

func (s *Service) sendAs(ctx context.Context, publisher *broker.Caller, topic string, copies []pendingCopy) ([]messaging.Outcome, error) {
	id, err := s.opts.Graph.Sender(copies[0].Path.Binding)
	if err != nil {
		return nil, copies[0].Path.Binding.StoppedBy(err)
	}
	id.Addr = publisher.Addr
	messages := make([]messaging.Outgoing, len(copies))
	for i, one := range copies {
		messages[i] = one.message
		messages[i].Properties = without(one.message.Properties, message.PropertyBinding)
		messages[i].Properties[message.PropertyBinding] = one.Path.Binding.Name
	}
	return s.opts.Messaging.SendAll(ctx, &broker.Caller{Identity: id}, topic, messages)
}
