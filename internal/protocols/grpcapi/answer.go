package grpcapi

import (
	"context"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/message"
)

// bodyCopies is how often a decompressed body is in memory: once more as a frame.
const bodyCopies = 2

// unpackSizes are the amounts of memory to wait for, in order, if memory is short. A body's size is known only after decompression.
var unpackSizes = []int64{bodyCopies * 5 << 20, bodyCopies * 32 << 20, bodyCopies * compress.MaxSize}

// answerWriter streams messages, and decompresses one at a time. gRPC queues a frame, and has the next one wait until the client has taken most of it.
type answerWriter struct {
	stream  grpc.ServerStream
	memory  *memory.Reservation
	queued  int    // bytes of the last message
	release func() // its memory; may be nil
}

// sendMessage translates a record, and sends the frame that is made of the message.
func (w *answerWriter) sendMessage(topic *v2.Resource, r *message.Record, frame func(*v2.Message) any) (err error) {
	var m *v2.Message
	var release func()
	if r.SysFlag&message.FlagCompressed == 0 {
		m = messageOf(nil, topic, r)
	} else {
		var ctx context.Context
		ctx, release = memory.Part(w.memory)
		if m, err = memory.Metered(ctx, unpackSizes, func(meter *memory.Meter) (*v2.Message, error) { return messageOf(meter, topic, r), nil }); err != nil {
			return callError(err)
		}
	}
	err = w.send(frame(m))
	w.queued, w.release = len(m.GetBody()), release
	return err
}

func (w *answerWriter) send(frame any) error {
	w.memory.Transfer(w.queued)
	err := w.stream.SendMsg(frame)
	w.memory.Transferred()
	if w.release != nil {
		w.release()
	}
	return err
}
