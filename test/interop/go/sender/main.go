package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"strings"
	"sync"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

func main() {
	rlog.SetLogLevel("fatal")
	p, err := rocketmq.NewProducer(producer.WithNameServer(strings.Split(os.Getenv("NAMESRV_ADDR"), ";")))
	if err != nil {
		log.Fatal(err)
	}
	if err := p.Start(); err != nil {
		log.Fatal(err)
	}
	var output sync.Mutex
	for in := json.NewDecoder(os.Stdin); ; {
		var c struct {
			Call    int64
			Op      string
			Message struct {
				Topic string
				Body  []byte
			}
		}
		if in.Decode(&c) != nil {
			return
		}
		go func() {
			answer := map[string]any{"call": c.Call}
			if c.Op == "send" {
				answer["error"] = send(p, c.Message.Topic, c.Message.Body)
			}
			output.Lock()
			defer output.Unlock()
			if err := json.NewEncoder(os.Stdout).Encode(answer); err != nil {
				log.Fatal(err)
			}
		}()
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
