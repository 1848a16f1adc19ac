package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

var (
	nameServers = strings.Split(os.Getenv("NAMESRV_ADDR"), ";")
	output      sync.Mutex
	failing     atomic.Bool
)

func main() {
	rlog.SetLogLevel("fatal")
	p, err := rocketmq.NewProducer(producer.WithNameServer(nameServers))
	if err != nil {
		log.Fatal(err)
	}
	if err := p.Start(); err != nil {
		log.Fatal(err)
	}
	for in := json.NewDecoder(os.Stdin); ; {
		var c struct {
			Call                   int64
			Op, Kind, Group, Topic string
			Message                struct {
				Topic string
				Body  []byte
			}
		}
		if in.Decode(&c) != nil {
			return
		}
		go func() {
			answer := map[string]any{"call": c.Call}
			switch {
			case c.Op == "send":
				answer["error"] = send(p, c.Message.Topic, c.Message.Body)
			case c.Op == "fail" || c.Op == "mend":
				failing.Store(c.Op == "fail")
			case c.Kind == "push":
				consume(c.Group, c.Topic)
			}
			write(answer)
		}()
	}
}

func write(answer map[string]any) {
	output.Lock()
	defer output.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(answer); err != nil {
		log.Fatal(err)
	}
}

func consume(group, topic string) {
	c, err := rocketmq.NewPushConsumer(consumer.WithNameServer(nameServers), consumer.WithGroupName(group), consumer.WithMaxReconsumeTimes(3))
	if err != nil {
		log.Fatal(err)
	}
	err = c.Subscribe(topic, consumer.MessageSelector{}, func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		write(map[string]any{"messages": []map[string]any{{"body": messages[0].Body}}})
		if failing.Load() {
			return consumer.ConsumeRetryLater, nil
		}
		return consumer.ConsumeSuccess, nil
	})
	if err = errors.Join(err, c.Start()); err != nil {
		log.Fatal(err)
	}
}

// send returns the error, or an empty string.
func send(p rocketmq.Producer, topic string, body []byte) string {
	switch result, err := p.SendSync(context.Background(), primitive.NewMessage(topic, body)); {
	case err != nil:
		return err.Error()
	case result.Status != primitive.SendOK:
		return result.String()
	}
	return ""
}
