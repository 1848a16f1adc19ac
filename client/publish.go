package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// ErrUnrouted means that no binding of an exchange has matched a message, which is therefore stored nowhere.
var ErrUnrouted = errors.New("no binding matches the message")

// Copy is what has become of a published message in one topic.
type Copy struct {
	Topic   string
	Binding string // that leads to the topic
	// Sent says where the copy is stored, unless Err is set. It has no OffsetID.
	Sent Sent
	Err  error
}

// publishedMessage and publishedCopy are the JSON of the request PUBLISH.
type publishedMessage struct {
	ID         string            `json:"id,omitempty"`
	OrderKey   string            `json:"order_key,omitempty"`
	Body       []byte            `json:"body_base64"`
	Properties map[string]string `json:"properties,omitempty"`
}

type publishedCopy struct {
	Topic, Binding, Skipped string
	Sent                    *struct {
		ID, Shard string
		Queue     int
		Offset    int64
		Handle    string `json:"recall_handle"`
		Spooled   bool
	}
	Error *struct {
		Status int
		Detail string
	}
}

// Publish gives a message to an exchange of a MetaQ server, which copies it to the topics of the matching bindings. [Message.Tag] is the
// routing key, and Topic and Flag must be empty. Publish returns when all copies have an outcome, and makes one attempt.
//
// The error is nil if there are copies and all are stored. Otherwise it matches [ErrUnrouted], or the error of the first copy that is not
// stored; the other copies stay. A paused or stopped binding gives [ErrRefused] and keeps its copy as a dead letter, so do not repeat that message.
// After [ErrUncertain], publishing the message again may store it twice: see [Message.ID].
func (p *Producer) Publish(ctx context.Context, exchange string, m *Message) ([]Copy, error) {
	body, err := encodePublished(m)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, max(p.c.o.timeout, publishTime))
	defer cancel()
	k, err := p.c.routes.AnyBroker(ctx)
	if err != nil {
		return nil, p.c.links.ClosedOr(err)
	}
	answer, err := p.c.links.Ask(ctx, k, protocol.ReqPublish, &protocol.PublishRequest{Exchange: exchange}, body)
	if errors.Is(err, ErrUnavailable) {
		p.c.routes.ForgetBroker()
	}
	if err != nil && cluster.MayBeStored(err) {
		return nil, fmt.Errorf("%w: %w", ErrUncertain, err)
	} else if err != nil {
		return nil, err
	}
	var result struct{ Copies []publishedCopy }
	if err := json.Unmarshal(answer.Body, &result); err != nil {
		return nil, fmt.Errorf("%w: the answer to Publish cannot be read", ErrUncertain)
	}
	return p.copiesOf(exchange, result.Copies)
}

// publishTime lets a server wait for the election of a destination's leader.
const publishTime = 10 * time.Second

func encodePublished(m *Message) ([]byte, error) {
	if m == nil || m.Topic != "" || m.Flag != 0 {
		return nil, invalidErrorf("Publish needs a message without Topic and Flag")
	}
	if err := m.checkFieldsExceptTopic(); err != nil {
		return nil, err
	}
	rest := *m
	rest.OrderKey = ""
	encoded := rest.appendProperties(nil)
	if !utf8.Valid(encoded) || !utf8.ValidString(m.ID+m.OrderKey) {
		return nil, invalidErrorf("Publish needs a message whose ID, keys and properties are UTF-8")
	}
	properties := map[string]string{}
	for name, value := range message.Properties(encoded) {
		properties[string(name)] = string(value)
	}
	return json.Marshal(publishedMessage{m.ID, m.OrderKey, append([]byte{}, m.Body...), properties})
}

func (p *Producer) copiesOf(exchange string, results []publishedCopy) (copies []Copy, first error) {
	if len(results) == 0 {
		return nil, fmt.Errorf("exchange %s: %w", strconv.Quote(exchange), ErrUnrouted)
	}
	for _, r := range results {
		c := Copy{Topic: p.c.o.ns.Unwrap(r.Topic), Binding: r.Binding}
		if s := r.Sent; s != nil {
			c.Sent = Sent{ID: s.ID, Queue: Queue{c.Topic, s.Shard, s.Queue}, Offset: s.Offset, Handle: s.Handle, Spooled: s.Spooled}
		} else {
			c.Err = fmt.Errorf("the copy for topic %s: %w", c.Topic, r.failure())
		}
		copies = append(copies, c)
		if first == nil {
			first = c.Err
		}
	}
	return copies, first
}

// failure converts the HTTP status of a copy that is not stored.
func (r *publishedCopy) failure() error {
	if r.Error == nil {
		return fmt.Errorf("%w: %s", ErrRefused, r.Skipped)
	}
	const unauthenticated, forbidden, tooManyRequests, serverError = 401, 403, 429, 500
	kind := ErrInvalid
	switch status := r.Error.Status; {
	case status == unauthenticated, status == forbidden:
		kind = ErrDenied
	case status == tooManyRequests:
		kind = ErrBusy
	case status >= serverError:
		kind = ErrUncertain
	}
	return fmt.Errorf("%w: %w: %s", ErrRefused, kind, r.Error.Detail)
}
