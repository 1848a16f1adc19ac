package cluster_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/metaqio/metaq/message"
)

// httpOnce is the sender that uses the HTTP API. It sends each message once.
const httpOnce = "http-once"

// apiClient calls the HTTP API and the console of any node.
type apiClient struct {
	client http.Client
	token  string // empty while the cluster has no users
}

func newAPIClient(t testing.TB, token string) *apiClient {
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	return &apiClient{http.Client{Transport: transport, Timeout: limit / 4}, token}
}

// statusError is an answer that reports no full success.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return e.text }

// apiMessage has the fields of a sent or received message that the tests read. The type is not the server's, so that a renamed field fails a test.
type apiMessage struct {
	Shard    string `json:"shard"`
	Queue    int    `json:"queue"`
	Offset   int64  `json:"offset"`
	Handle   string `json:"recall_handle"`
	Body     string `json:"body"`
	Attempts int    `json:"attempts"`
	Receipt  string `json:"receipt"`

	Properties map[string]string `json:"properties"`
}

func (m apiMessage) place() place { return place{queue{m.Shard, m.Queue}, m.Offset} }

type page[T any] struct {
	Items   []T      `json:"items"`
	Missing []string `json:"missing"`
}

type object = map[string]any

// open returns the body of a successful answer.
func (c *apiClient) open(ctx context.Context, n *node, method, path string, body []byte) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+n.address+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	response, err := c.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode/100 == 2 {
		return response.Body, nil
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	return nil, errors.Join(err, &statusError{response.StatusCode, fmt.Sprintf("%s %s at %s: %s: %s", method, path, n.address, response.Status, answer)})
}

func (c *apiClient) request(ctx context.Context, n *node, method, path string, body []byte) ([]byte, error) {
	answer, err := c.open(ctx, n, method, path, body)
	if err != nil {
		return nil, err
	}
	defer answer.Close()
	return io.ReadAll(answer)
}

// call calls a route of the API. in is sent as it is if it is a string, and otherwise as JSON. in and out may be nil.
func (c *apiClient) call(ctx context.Context, n *node, method, path string, in, out any) (err error) {
	var body []byte
	if text, ok := in.(string); ok {
		body = []byte(text)
	} else if in != nil {
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	answer, err := c.request(ctx, n, method, "/api/v1"+path, body)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(answer, out)
}

func (c *apiClient) send(ctx context.Context, n *node, topic, query, body string) (sent apiMessage, err error) {
	err = c.call(ctx, n, http.MethodPost, "/topics/"+topic+"/messages?"+query, body, &sent)
	return sent, err
}

// sendBatch returns an item for each message, or an error.
func (c *apiClient) sendBatch(ctx context.Context, n *node, topic string, messages ...object) (sent []apiMessage, err error) {
	var outcomes page[struct{ Sent apiMessage }]
	if err := c.call(ctx, n, http.MethodPost, "/topics/"+topic+"/batch", object{"messages": messages}, &outcomes); err != nil {
		return nil, err
	}
	for _, o := range outcomes.Items {
		sent = append(sent, o.Sent)
	}
	if len(sent) != len(messages) {
		return nil, fmt.Errorf("a batch of %d messages has %d outcomes", len(messages), len(sent))
	}
	return sent, nil
}

// receive and ack act for the group "http".
func (c *apiClient) receive(ctx context.Context, n *node, topic, query string) ([]apiMessage, error) {
	var got page[apiMessage]
	err := c.call(ctx, n, http.MethodPost, "/topics/"+topic+"/receive?group=http&"+query, nil, &got)
	return got.Items, err
}

func (c *apiClient) ack(ctx context.Context, n *node, topic string, messages ...apiMessage) error {
	var receipts []string
	for _, m := range messages {
		receipts = append(receipts, m.Receipt)
	}
	return c.call(ctx, n, http.MethodPost, "/topics/"+topic+"/ack?group=http", object{"receipts": receipts}, nil)
}

// addHTTP adds a sender and a consumer that use the HTTP API of each node in turn, also of one that is down.
func (l *load) addHTTP(g group, c *apiClient) {
	l.mu.Lock()
	l.acked[httpOnce], l.consumed["http"] = nil, map[string]bool{}
	l.mu.Unlock()
	repeat := func(ctx context.Context, f func(i int, n *node)) {
		pace := time.NewTicker(20 * time.Millisecond)
		defer pace.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			f(i, g[i%len(g)])
			<-pace.C
		}
	}
	l.running.Go(func() { repeat(l.sending, func(i int, n *node) { l.sendByHTTP(c, n, i) }) })
	l.running.Go(func() { repeat(l.t.Context(), func(_ int, n *node) { l.consumeByHTTP(c, n) }) })
	l.awaitProgress()
}

// sendByHTTP sends a message or, every other time, a batch for one queue.
func (l *load) sendByHTTP(c *apiClient, n *node, i int) {
	bodies, begun := []string{fmt.Sprint(httpOnce, "/", 2*i), fmt.Sprint(httpOnce, "/", 2*i+1)}, time.Now()
	sent, err := make([]apiMessage, 1), error(nil)
	if i%2 == 0 {
		sent[0], err = c.send(l.sending, n, topic, "", bodies[0])
	} else {
		sent, err = c.sendBatch(l.sending, n, topic, object{"body": bodies[0], "order_key": bodies[0]}, object{"body": bodies[1], "order_key": bodies[0]})
	}
	if err != nil {
		l.fail(bodies[0], err.Error())
		l.noteWrongStatus(err)
		return
	}
	for j, m := range sent {
		l.ack(ack{m.place(), time.Since(begun)}, bodies[j])
	}
}

// noteWrongStatus records a refusal that a node which stops, or a change of leader, does not explain.
func (l *load) noteWrongStatus(err error) {
	if e, ok := errors.AsType[*statusError](err); ok && e.status != http.StatusServiceUnavailable {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.faults = append(l.faults, e.text)
	}
}

// consumeByHTTP receives and acknowledges until there is no backlog. Messages of a failed request come again after their invisible time.
func (l *load) consumeByHTTP(c *apiClient, n *node) {
	const most = 32
	for {
		got, err := c.receive(l.t.Context(), n, topic, fmt.Sprint("wait=200ms&invisible=3s&max=", most))
		l.noteWrongStatus(err)
		for _, m := range got {
			l.mu.Lock()
			l.consumed["http"][m.Body] = true
			// A redelivery has its offset in a retry topic. It counts no attempt if a stopping node has released the message.
			if m.Properties[message.PropertyOriginGroup] == "" {
				l.promise(m.place(), m.Body)
			}
			l.mu.Unlock()
		}
		if err != nil || len(got) == 0 || c.ack(l.t.Context(), n, topic, got...) != nil || len(got) < most {
			return
		}
	}
}
