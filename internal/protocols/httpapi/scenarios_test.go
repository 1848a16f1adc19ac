package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/testing/conformance"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/message"
)

// applicable names, by their beginnings, the scenarios about what HTTP can say. The others are about pulls, members, transactions, or the flags, clocks
// and templates of classic producers.
var applicable = strings.Fields(`
	C117 C114 C118 C121C125 C124 C132 C137 C135 C113C139 C058Long C115 C120 C126 AGroupThatPullsAgain ReceiptsOutlive AcknowledgedTwice MessagesThatAGroupMayHave
	ANegativeQueue AnEmptyBody C012C086 C035 AutomaticCreation ManySendersMake C199C200 ThePriorityOfAMessage PopsTakeTheHighest AGroupFromTheEnd
	SettingsSayWhereRetries C087 C084TheNumber ADuplicateIsAnswered ManySendTheSame ABatchWithDuplicates ABusinessKey ADelayedDuplicate
	C089 AMessageIsTimed ALevelBeats C072C073 C088C216 TheNumberOfTimers ALargeMessageIsPopped WhatCanHaveNoRetryTopic
	LateAcknowledgements PoppedMessagesWait`)

func TestScenarios(t *testing.T) {
	t.Parallel()
	conformance.Run(t, func(t *testing.T, b *broker.Broker) (func(conformance.Peer) conformance.Client, func()) {
		server := httptest.NewServer(New(optionsOn(t, leader.Options{Control: b}, b.Config().MaxMessageBytes)))
		server.Client().Transport.(*http.Transport).MaxIdleConnsPerHost = 64
		dial := func(conformance.Peer) conformance.Client { return &overHTTP{server: server, b: b} }
		return dial, func() { server.CloseClientConnections(); server.Close() }
	}, applicable...)
}

// overHTTP sends, recalls, receives and acknowledges by the API. The pulls and send-backs around that go to the broker.
type overHTTP struct {
	conformance.Client
	server *httptest.Server
	b      *broker.Broker
}

func (*overHTTP) Disconnect() {}

func (c *overHTTP) Pull(ctx context.Context, r *pulling.Request) (pulling.Result, []message.Record, error) {
	return c.b.Pull(ctx, broker.ServerCaller(), r)
}

func (c *overHTTP) SendBack(ctx context.Context, r *retries.Request) error {
	return c.b.SendBack(ctx, broker.ServerCaller(), r)
}

type coded struct{ *problem.Problem }

func (p coded) Error() string                   { return p.Cause }
func (p coded) StandsFor(r refusal.Reason) bool { return p.Code == r.String() }

func (c *overHTTP) post(ctx context.Context, topic []byte, verb string, query url.Values, in, out any) error {
	body, raw := in.([]byte)
	if !raw {
		body, _ = json.Marshal(in)
	}
	target := fmt.Sprintf("%s%s/topics/%s/%s?%s", c.server.URL, Prefix, url.PathEscape(string(topic)), verb, query.Encode())
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	answer, err := c.server.Client().Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	switch p := new(problem.Problem); answer.StatusCode {
	case http.StatusNoContent:
		return nil
	case http.StatusOK:
		return json.NewDecoder(answer.Body).Decode(out)
	default:
		return errors.Join(json.NewDecoder(answer.Body).Decode(p), coded{p})
	}
}

func parameters(pairs ...any) url.Values {
	query := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		query.Add(pair[0].(string), fmt.Sprint(pair[1]))
	}
	return query
}

func (c *overHTTP) Send(ctx context.Context, r *sending.Request) (sending.Sent, error) {
	if r.Batch {
		return c.sendBatch(ctx, r)
	}
	query := parameters("queue", r.QueueID)
	for name, value := range message.Properties(r.Properties) {
		query.Add("property", fmt.Sprintf("%s=%s", name, value))
	}
	var s messaging.Sent
	err := c.post(ctx, r.Topic, "messages", query, r.Body, &s)
	return sending.Sent{
		Queue: s.Queue, Offset: message.QueueOffset(s.Offset), Positions: []message.Position{message.Position(s.Position)}, Key: []byte(s.ID), Handle: []byte(s.Handle),
	}, err
}

func (c *overHTTP) sendBatch(ctx context.Context, r *sending.Request) (sent sending.Sent, _ error) {
	var in batch
	members := message.NewBatchReader(r.Body)
	for _, body, properties, ok := members.Next(); ok; _, body, properties, ok = members.Next() {
		o := messaging.Outgoing{BodyBase64: body, Queue: &r.QueueID,
			Properties: browse.MessageOf("", &message.Record{Properties: properties}, 0).Properties}
		in.Body.Messages = append(in.Body.Messages, o)
	}
	var page manage.Page[messaging.Outcome]
	err := c.post(ctx, r.Topic, "batch", nil, in.Body, &page)
	for _, o := range page.Items {
		sent.Queue, sent.Offset = page.Items[0].Sent.Queue, message.QueueOffset(page.Items[0].Sent.Offset)
		sent.Positions = append(sent.Positions, message.Position(o.Sent.Position))
	}
	return sent, err
}

func (c *overHTTP) Recall(ctx context.Context, r *timers.RecallRequest) (string, error) {
	var out struct{ ID string }
	err := c.post(ctx, []byte(r.Topic), "recall", nil, map[string]string{"recall_handle": r.Handle}, &out)
	return out.ID, err
}

func (c *overHTTP) Receive(ctx context.Context, r *popping.Request) (got broker.Received, _ error) {
	query := parameters("group", string(r.Group), "queue", r.QueueID, "max", max(r.Max, 1), "wait", min(r.Wait, messaging.MaxWait), "ordered", r.Order,
		"invisible", time.Duration(r.Invisible)*time.Millisecond, "tag", string(r.Expression), "attempt", string(r.Attempt))
	if r.FromEnd {
		query.Set("from", "latest")
	}
	var page manage.Page[messaging.Delivery]
	err := c.post(ctx, r.Topic, "receive", query, []byte{}, &page)
	if p, ok := errors.AsType[coded](err); ok && p.Setting == "max-popped" {
		return broker.Received{Full: true}, nil
	}
	for _, d := range page.Items {
		record := message.Record{Topic: []byte(d.Topic), Body: d.Bytes(), QueueID: d.Queue, QueueOffset: message.QueueOffset(d.Offset), ReconsumeTimes: d.Attempts}
		for name, value := range d.Properties {
			record.Properties = message.AppendProperty(record.Properties, name, value)
		}
		parsed, bad := popping.ParseReceipt(string(r.Group), d.Topic, d.Receipt)
		got.Messages, err = append(got.Messages, broker.Delivery{Record: record, Receipt: parsed, Attempts: d.Attempts}), errors.Join(err, bad)
	}
	return got, err
}

func (c *overHTTP) Ack(ctx context.Context, receipts ...popping.Receipt) error {
	var texts []string
	for _, r := range receipts {
		texts = append(texts, r.Text())
	}
	return c.post(ctx, receipts[0].Topic, "ack", parameters("group", string(receipts[0].Group)), map[string]any{"receipts": texts}, nil)
}

func (c *overHTTP) ChangeInvisible(ctx context.Context, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	text := receipt{r.Text()}
	if err := c.post(ctx, r.Topic, "extend", parameters("group", string(r.Group), "invisible", d), text, &text); err != nil {
		return r, err
	}
	return popping.ParseReceipt(string(r.Group), string(r.Topic), text.Receipt)
}
