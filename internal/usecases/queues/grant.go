package queues

import (
	"context"
	"reflect"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// A dead-letter exchange is checked when it is declared, and then belongs to its queue. The default exchange has no rules of its own, so the
// queue that the dead-letter routing key names is checked instead. Without that key, each message names its destination, and nothing can be
// checked in advance: a publisher could reach any topic. Such dead letters need the current rights of a user.

// grant says by which right the dead letters of a queue pass the default exchange. Part of the on-disk format.
type grant struct {
	// Sender is the user who needs the right to each destination. nil: the only destination has been checked.
	Sender *graph.Creator `json:"sender,omitempty"`
}

func (q *Queue) usesDefaultExchange() bool {
	return q.Settings.DeadLetters != nil && q.Settings.DeadLetters.Exchange == ""
}

// admitDeadLetters refuses a caller who may not take a queue's messages to its dead-letter exchange.
func (s *Service) admitDeadLetters(c *broker.Caller, q *Queue) error {
	to := q.Settings.DeadLetters
	if to == nil {
		return nil
	}
	switch err := s.opts.Manage.Admit(c, admission.Consume, admission.Topic.Named(q.Topic)); {
	case err != nil:
		return err
	case to.Exchange != "":
		return s.opts.Manage.Admit(c, admission.Send, admission.Exchange.Named(StoredExchange(q.Host, to.Exchange)))
	case to.RoutingKey == nil || *to.RoutingKey == "" || *to.RoutingKey == q.Name: // no queue has an empty name
		return nil
	}
	return s.opts.Manage.Admit(c, admission.Send, admission.Topic.Named(TopicOf(q.Host, *to.RoutingKey)))
}

// newGrant returns the grant of a queue for a user whom admitDeadLetters has admitted.
func newGrant(q *Queue, by graph.Creator) *grant {
	switch {
	case !q.usesDefaultExchange():
		return nil
	case q.Settings.DeadLetters.RoutingKey == nil:
		return &grant{Sender: &by}
	}
	return &grant{}
}

// deadLetterSender returns the user whose rights the dead letters of a queue need, or nil.
func (s *Service) deadLetterSender(q *Queue) *graph.Creator {
	switch {
	case !q.usesDefaultExchange():
		return nil
	case q.DeadLetterGrant != nil:
		return q.DeadLetterGrant.Sender
	case q.Settings.DeadLetters.RoutingKey == nil:
		return &q.Creator
	}
	// Release 1.0 has not checked the routing key. Only a creator who is still there can be shown to lack the right.
	_, gone := s.opts.Graph.Identity(&q.Creator)
	if gone != nil || q.Creator.User == "" || s.maySend(&q.Creator, TopicOf(q.Host, *q.Settings.DeadLetters.RoutingKey), false) {
		return nil
	}
	return &q.Creator
}

// maySend reports whether a user may send to a topic: now or, with strict, once authentication is required.
func (s *Service) maySend(user *graph.Creator, topic string, strict bool) bool {
	id, err := s.opts.Graph.Identity(user)
	id.Strict = id.Strict || strict
	return err == nil && s.opts.Manage.Permits(&broker.Caller{Identity: id}, admission.Send, admission.Topic.Named(topic))
}

// checkNamedDestination refuses a topic that the dead letters of a queue may not reach through the default exchange.
func (s *Service) checkNamedDestination(q *Queue, topic string) error {
	if now := s.queue(q.Topic); now != nil && now.ID == q.ID && reflect.DeepEqual(now.Settings.DeadLetters, q.Settings.DeadLetters) {
		q = now // a consumer has the row of its start
	}
	if sender := s.deadLetterSender(q); sender == nil || topic == q.Topic || s.maySend(sender, topic, false) {
		return nil
	}
	return refusal.New(refusal.NoPermission, "the user who has declared queue '%s' may not send to topic %s: declare the queue again as a user who may, "+
		"or give it a dead-letter routing key", q.Name, names.ShownTopic(topic))
}

func (q *Queue) lacksGrant() bool { return q.usesDefaultExchange() && q.DeadLetterGrant == nil }

// storeGrant replaces the grant of a queue. REQUIRES: changing.
func (s *Service) storeGrant(ctx context.Context, q Queue, g *grant) (stored bool, _ error) {
	q.DeadLetterGrant = g
	return true, s.control.Records.WriteSynced(ctx, table.Put(q.Topic, q))
}

var renewGrantOp = leader.Op[string, message.Position]{Name: "renew-dead-letter-grant", Repeatable: true}

// renewedGrant returns the grant that a further declaration gives to a queue whose dead letters lack one, or nil.
func (s *Service) renewedGrant(c *broker.Caller, q *Queue) *grant {
	sender := s.deadLetterSender(q)
	if sender == nil {
		return nil
	}
	by := s.opts.Routing.CreatorOf(c)
	if key := q.Settings.DeadLetters.RoutingKey; key != nil {
		if !s.opts.Manage.Permits(c, admission.Send, admission.Topic.Named(TopicOf(q.Host, *key))) {
			return nil
		}
	} else if _, gone := s.opts.Graph.Identity(sender); by.User == "" || gone == nil && sender.User != "" {
		return nil
	}
	if !s.opts.Manage.Permits(c, admission.Consume, admission.Topic.Named(q.Topic)) {
		return nil
	}
	return newGrant(q, by)
}

func (s *Service) serveRenewal(ctx context.Context, c *broker.Caller, topic string) error {
	return s.exclusively(ctx, func(ctx context.Context) (bool, error) {
		q := s.queue(topic)
		if q == nil {
			return false, nil
		}
		if g := s.renewedGrant(c, q); g != nil {
			return s.storeGrant(ctx, *q, g)
		}
		return false, nil
	})
}

// RenewGrant lets a client that declares a queue again answer for its dead letters. The queue is usable without that.
func (c *Client) RenewGrant(ctx context.Context, q *Queue) {
	if c.s.renewedGrant(c.caller, q) == nil {
		return
	}
	if err := callChange(ctx, c.s, c.caller.Identity, renewGrantOp, q.Topic); err != nil {
		c.s.opts.Log.Warn("the dead letters of a queue keep the rights of its earlier user, until it is declared again", "queue", q.Name, "error", err)
	}
}
