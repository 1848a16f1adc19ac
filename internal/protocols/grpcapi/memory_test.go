package grpcapi_test

import (
	"bytes"
	"compress/zlib"
	"strings"
	"testing"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/metaqio/metaq/metaqtest"
)

// This also fails if a release of gRPC no longer lets the server read requests itself.
func TestRequestWithTooManyFieldsIsRefusedBeforeItIsDecoded(t *testing.T) {
	t.Parallel()
	c, m := dial(t, metaqtest.Start(t).Addr()), newMessage("t", "x")
	m.SystemProperties.Keys = make([]string, 1<<20)
	_, err := c.SendMessage(c.ctx(), &v2.SendMessageRequest{Messages: []*v2.Message{m}})
	require.Equal(t, codes.ResourceExhausted, status.Code(err))
	require.ErrorContains(t, err, "more than 1048576 fields")
}

func TestLargeCallsTakeTurnsInASmallBudget(t *testing.T) {
	t.Parallel()
	const calls, size = 6, 600 << 10
	c, body := dial(t, metaqtest.Start(t, metaqtest.Setting("request-memory-bytes", "1MiB")).Addr()), strings.Repeat("x", size)
	var packed bytes.Buffer
	w := zlib.NewWriter(&packed)
	w.Write([]byte(body))
	w.Close()
	c.send(newMessage("t", "first"))
	_, first := c.tryReceive(receiving("g", "t"))
	require.Len(t, first, 1)

	received := make(chan []*v2.Message, calls)
	for i := range calls {
		m := newMessage("t", body)
		if i%2 == 0 {
			m.Body, m.SystemProperties.BodyEncoding = packed.Bytes(), v2.Encoding_GZIP
		}
		go func() {
			if sent, err := c.SendMessage(c.ctx(), &v2.SendMessageRequest{Messages: []*v2.Message{m}}); sent.GetStatus().GetCode() != v2.Code_OK {
				t.Error(sent, err)
			}
			request := receiving("g", "t")
			request.BatchSize = 1
			_, messages, err := readReceive(c.ReceiveMessage(c.ctx(), request))
			if err != nil {
				t.Error(err)
			}
			received <- messages
		}()
	}
	for range calls {
		messages := <-received
		require.Len(t, messages, 1)
		require.Len(t, messages[0].GetBody(), size)
	}
}
