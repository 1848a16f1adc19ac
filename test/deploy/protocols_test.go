//go:build deploy

package deploy

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	rocketmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/metaqio/metaq/client"
)

// requireEveryProtocol sends and receives a message by each protocol, at the usual ports of loopback.
func requireEveryProtocol(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	producer, err := classicClient(t).Producer()
	require.NoError(t, err)
	_, err = producer.Send(ctx, &client.Message{Topic: "orders", Tag: "first", Body: []byte("first")})
	require.NoError(t, err)
	require.Equal(t, "first", firstOrder(t, "billing"))
	requireGRPC(ctx, t)
	requireKafka(ctx, t)
	requireQueues(t, 1)
	requireHTTP(t)
}

// requireKeptMessage reads what requireEveryProtocol has sent before a restart.
func requireKeptMessage(t *testing.T) { require.Equal(t, "first", firstOrder(t, "audit")) }

func classicClient(t *testing.T) *client.Client {
	c, err := client.New("127.0.0.1:9876", client.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func firstOrder(t *testing.T, group string) string {
	c := classicClient(t)
	defer c.Close()
	bodies := make(chan string, 10)
	_, err := c.Consumer(group, func(_ context.Context, d *client.Delivery) error {
		bodies <- string(d.Body)
		return nil
	}, client.Subscribe("orders", "first"), client.FromFirst())
	require.NoError(t, err)
	select {
	case body := <-bodies:
		return body
	case <-time.After(patience):
		return "no message"
	}
}

func requireGRPC(ctx context.Context, t *testing.T) {
	t.Setenv(rocketmq.CLIENT_LOG_ROOT, t.TempDir())
	rocketmq.ResetLogger()
	const topic = "grpc"
	config := &rocketmq.Config{Endpoint: "127.0.0.1:8081", ConsumerGroup: "grpc", Credentials: &credentials.SessionCredentials{}}
	producer, err := rocketmq.NewProducer(config, rocketmq.WithTopics(topic))
	require.NoError(t, err)
	producer.SetRequestTimeout(patience)
	require.NoError(t, producer.Start())
	defer producer.GracefulStop()
	_, err = producer.Send(ctx, &rocketmq.Message{Topic: topic, Body: []byte("hello")})
	require.NoError(t, err)

	consumer, err := rocketmq.NewSimpleConsumer(config, rocketmq.WithSimpleAwaitDuration(time.Minute),
		rocketmq.WithSimpleSubscriptionExpressions(map[string]*rocketmq.FilterExpression{topic: rocketmq.SUB_ALL}))
	require.NoError(t, err)
	consumer.SetRequestTimeout(patience)
	require.NoError(t, consumer.Start())
	defer consumer.GracefulStop()
	messages, err := consumer.Receive(ctx, 1, time.Minute)
	require.NoError(t, err)
	require.Len(t, messages, 1)
	require.Equal(t, "hello", string(messages[0].GetBody()))
	require.NoError(t, consumer.Ack(ctx, messages[0]))
}

func requireKafka(ctx context.Context, t *testing.T) {
	c, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:9092"), kgo.AllowAutoTopicCreation())
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: "kafka", Value: []byte("hello")}).FirstErr())
	c, err = kgo.NewClient(kgo.SeedBrokers("127.0.0.1:9092"), kgo.ConsumeTopics("kafka"), kgo.ConsumerGroup("kafka"))
	require.NoError(t, err)
	defer c.Close()
	fetches := c.PollFetches(ctx)
	require.NoError(t, fetches.Err())
	require.Len(t, fetches.Records(), 1)
	require.Equal(t, "hello", string(fetches.Records()[0].Value))
}

func requireHTTP(t *testing.T) {
	request(t, http.MethodPost, "/api/v1/topics/http/messages", "hello")
	var received struct{ Items []struct{ Body string } }
	require.NoError(t, json.Unmarshal(request(t, http.MethodPost, "/api/v1/topics/http/receive?group=http&wait=20s", ""), &received))
	require.Equal(t, []struct{ Body string }{{"hello"}}, received.Items)
}

// request returns the body of a successful answer.
func request(t *testing.T, method, path, body string) []byte {
	r, err := http.NewRequestWithContext(t.Context(), method, "http://127.0.0.1:8080"+path, strings.NewReader(body))
	require.NoError(t, err)
	r.Close = true // the next request may be for another server
	response, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Less(t, response.StatusCode, 300, "%s", answer)
	return answer
}
