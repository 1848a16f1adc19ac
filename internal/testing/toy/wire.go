package toy

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/message"
)

const headBytes, maxFrameBytes = 4, 32 << 20

// Ending is the end of a transaction.
type Ending struct {
	transactions.EndRequest
	Decision byte // as a number: its text cannot be read back
}

// Request names its operation, and has the fields that the operation needs.
type Request struct {
	ID        int64
	Op        string
	Shard     string
	Send      *sending.Request
	Recall    *timers.RecallRequest
	End       *Ending
	Pull      *pulling.Request
	Commit    *pulling.CommitRequest
	Offset    *broker.OffsetRequest
	SendBack  *retries.Request
	Receive   *popping.Request
	Heartbeat *clients.Heartbeat
	Receipts  []popping.Receipt
	For       time.Duration
	Queues    []clients.QueueID

	Client, Producers, Group string
	User, Secret             string
	Credit                   int
}

// Answer has the ID of its request, and the fields of that operation.
type Answer struct {
	ID       int64 // 0: the server speaks first, with Changed, Check or Pushed
	Changed  string
	Check    *clients.TransactionCheck
	Pushed   *broker.Delivery
	Refused  *refusal.Error
	Sent     sending.Sent
	Key      string
	Pulled   pulling.Result
	Records  []message.Record
	Outcome  pulling.Committed
	Offset   message.QueueOffset
	Received broker.Received
	Receipt  popping.Receipt
	Partners []string
	Held     []clients.QueueID
}

// Encode returns the frame of a request or an answer.
func Encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...)
}

// ReadAnswer reads the next frame from the server.
func ReadAnswer(r io.Reader) (*Answer, error) {
	var head [headBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	text := make([]byte, binary.BigEndian.Uint32(head[:]))
	if _, err := io.ReadFull(r, text); err != nil {
		return nil, err
	}
	a := new(Answer)
	return a, json.Unmarshal(text, a)
}

func measure(head []byte) (frontend.FrameSize, error) {
	size := int64(binary.BigEndian.Uint32(head))
	if size > maxFrameBytes {
		return frontend.FrameSize{}, fmt.Errorf("a request has %d bytes, the limit is %d", size, maxFrameBytes)
	}
	return frontend.FrameSize{Bytes: headBytes + int(size), Memory: 2 * size}, nil
}
