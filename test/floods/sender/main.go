package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"sync"

	"github.com/metaqio/metaq/client"
)

func main() {
	c, err := client.New(os.Getenv("NAMESRV_ADDR"))
	if err != nil {
		log.Fatal(err)
	}
	p, err := c.Producer()
	if err != nil {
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
func send(p *client.Producer, topic string, body []byte) string {
	switch _, err := p.Send(context.Background(), &client.Message{Topic: topic, Body: body}); {
	case errors.Is(err, client.ErrBusy):
		return "ErrBusy: " + err.Error()
	case err != nil:
		return err.Error()
	}
	return ""
}
