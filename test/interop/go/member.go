package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// beMember consumes the topic that is called like the group until the standard input ends, and prints a line for each message. ../mixed starts
// it beside consumers of other kinds.
func beMember(nameServer, group string, ordered bool) {
	r := &rig{suite: &suite{name: "mixed", nameServer: nameServer}, scenario: "member"}
	instance := r.unique("go")
	// The client gives back its locks while listeners are still at work. So they end first, and no other begins.
	var working sync.RWMutex
	r.push(group, group, all, func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		working.RLock()
		defer working.RUnlock()
		for _, m := range messages {
			begin := time.Now()
			<-time.After(time.Millisecond)
			fmt.Printf("%d %d %s %s %d %d\n", m.Queue.QueueId, m.QueueOffset, m.Body, instance, begin.UnixMicro(), time.Now().UnixMicro())
		}
		return consumer.ConsumeSuccess, nil
	}, consumer.WithConsumerOrder(ordered), consumer.WithInstance(instance), consumer.WithStrategy(tellingLosses(group, func(queue int) {
		fmt.Printf("lost %d %s %d\n", queue, instance, time.Now().UnixMicro())
	})))
	_, _ = io.Copy(io.Discard, os.Stdin)
	working.Lock()
	r.close()
}
