package main

import (
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"reflect"
	"strconv"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

const (
	queryConsumerOffset = 14
	updateTopic         = 17
	getMinOffset        = 31
	queryNotFound       = 22
)

// command is the header of a request or an answer.
type command struct {
	Code     int               `json:"code"`
	Language string            `json:"language"`
	Version  int               `json:"version"`
	Opaque   int               `json:"opaque"`
	Remark   string            `json:"remark"`
	Fields   map[string]string `json:"extFields"`
}

// ask sends the broker a request that the client has no call for.
func (r *rig) ask(code int, fields map[string]string) command {
	header, err := json.Marshal(command{Code: code, Language: "GO", Version: 317, Opaque: 1, Fields: fields})
	r.must(err, "encode a request")
	conn, err := net.DialTimeout("tcp", r.broker(), soon)
	r.must(err, "connect to the broker")
	defer conn.Close()
	r.must(conn.SetDeadline(time.Now().Add(soon)), "set a deadline")
	frame := binary.BigEndian.AppendUint32(nil, uint32(4+len(header)))
	frame = binary.BigEndian.AppendUint32(frame, uint32(len(header)))
	_, err = conn.Write(append(frame, header...))
	r.must(err, "send a request")
	var sizes [8]byte
	_, err = io.ReadFull(conn, sizes[:])
	r.must(err, "read an answer")
	var answer command
	r.must(json.NewDecoder(io.LimitReader(conn, int64(binary.BigEndian.Uint32(sizes[4:])&0xffffff))).Decode(&answer), "read an answer")
	return answer
}

// committed asks the server how far a group has committed in a queue, 0 if it has not. The client has no question for it
// that leaves the group as it is.
func (r *rig) committed(group string, queue *primitive.MessageQueue) int64 {
	answer := r.ask(queryConsumerOffset, map[string]string{"consumerGroup": group, "topic": queue.Topic, "queueId": strconv.Itoa(queue.QueueId)})
	if answer.Code == queryNotFound {
		return 0
	}
	r.equal(0, answer.Code, "code of the committed offset, "+answer.Remark)
	offset, err := strconv.ParseInt(answer.Fields["offset"], 10, 64)
	r.must(err, "committed offset")
	return max(offset, 0)
}

// awaitCommits waits until the group has committed so many messages of each queue.
func (r *rig) awaitCommits(group string, queues []*primitive.MessageQueue, each int64) {
	for _, queue := range queues {
		r.until("committed offset "+strconv.FormatInt(each, 10)+" of "+queue.String(), func() bool { return r.committed(group, queue) == each })
	}
}

// noted gives how far a consumer in broadcast mode has come in each queue, by its own notes. This and the next one ask by
// methods that the client has for tools: their results have no names outside of it.
func noted(c rocketmq.PushConsumer, topic string) map[primitive.MessageQueue]int64 {
	status := reflect.ValueOf(c).MethodByName("GetConsumerStatus").Call([]reflect.Value{reflect.ValueOf(topic)})[0]
	return status.Elem().FieldByName("MQOffsetMap").Interface().(map[primitive.MessageQueue]int64)
}

// held gives the numbers of the queues of a topic that a consumer has.
func held(c rocketmq.PushConsumer, topic string) []int {
	info := reflect.ValueOf(c).MethodByName("GetConsumerRunningInfo").Call([]reflect.Value{reflect.ValueOf(false)})[0]
	var ids []int
	for _, key := range info.Elem().FieldByName("MQTable").MapKeys() {
		if queue := key.Interface().(primitive.MessageQueue); queue.Topic == topic {
			ids = append(ids, queue.QueueId)
		}
	}
	return ids
}
