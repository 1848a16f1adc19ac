package client_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// pipes is a name server and a broker with the topic T, for a bubble of synctest. They are reached by dial only.
type pipes struct {
	together bool // they are one process
	down     atomic.Bool
}

const pipedNames, pipedBroker = "127.0.0.1:1", "127.0.0.1:2"

func (s *pipes) away(addr string) bool { return s.down.Load() && (s.together || addr == pipedBroker) }

func (s *pipes) dial(_ context.Context, _, addr string) (net.Conn, error) {
	if s.away(addr) {
		return nil, errors.New("connection refused")
	}
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		for buf := make([]byte, 1<<16); ; {
			n, err := far.Read(buf)
			if err != nil || s.away(addr) {
				return
			}
			for b := buf[:n]; len(b) > 0; { // clients write whole frames
				size := must(protocol.FrameSize(b, len(b)))
				var cmd protocol.Command
				check(cmd.Decode(b[:size]))
				far.Write(s.answer(&cmd).Append(nil))
				b = b[size:]
			}
		}
	}()
	return near, nil
}

func (s *pipes) answer(cmd *protocol.Command) *protocol.Command {
	a := cmd.Reply(protocol.RespSuccess, "")
	switch cmd.Code {
	case protocol.ReqGetBrokerClusterInfo:
		a.Body = []byte(`{"brokerAddrTable":{}}`)
	case protocol.ReqGetRouteinfoByTopic:
		if s.down.Load() {
			return cmd.Reply(protocol.RespTopicNotExist, "")
		}
		a.Body = []byte(`{"brokerDatas":[{"brokerName":"b","brokerAddrs":{"0":"` + pipedBroker + `"}}],"queueDatas":[{"brokerName":"b","perm":6,"writeQueueNums":1}]}`)
	case protocol.ReqSendMessageV2:
		(&protocol.SendMessageResponse{MsgId: []byte("id")}).Encode(&a.Ext)
	}
	return a
}

func TestASendOutlivesARestartByDefault(t *testing.T) {
	for _, together := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s := &pipes{together: together}
			c := must(client.New(pipedNames, client.WithDialer(s.dial), client.WithLogger(nil)))
			defer c.Close()
			p := producer(t, c)
			send(t, p, "T", "before")
			s.down.Store(true)
			time.AfterFunc(12*time.Second, func() { s.down.Store(false) })
			known, unknown := sending(p, toT("x")), sending(p, &client.Message{Topic: "U"})
			_, err := p.Send(t.Context(), &client.Message{Topic: "V"})
			require.NoError(t, errors.Join(err, <-known, <-unknown))

			s.down.Store(true)
			require.ErrorIs(t, <-sending(p, toT("written to a connection that breaks")), client.ErrUncertain)
			start := time.Now()
			_, err = p.Send(t.Context(), toT("never written"))
			require.Equal(t, 30*time.Second, time.Since(start))
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.ErrorIs(t, err, client.ErrUnavailable)
			require.NotErrorIs(t, err, client.ErrUncertain)
		})
	}
}
