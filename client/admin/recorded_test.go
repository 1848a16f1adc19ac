package admin

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"net"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// recorded returns responses captured from real servers, by exchange ID.
var recorded = sync.OnceValue(func() map[string][]byte {
	frames := map[string][]byte{}
	for _, name := range []string{"mqadmin", "mqadmin-more", "java-query", "java-send", "java-pull", "java-order"} {
		f, err := os.Open("../../internal/transport/protocol/testdata/vectors/" + name + ".jsonl")
		if err != nil {
			panic(err)
		}
		lines := bufio.NewScanner(f)
		lines.Buffer(nil, 16<<20)
		for lines.Scan() {
			var v struct {
				ID       string
				Response *struct{ Frame string }
			}
			if err := json.Unmarshal(lines.Bytes(), &v); err != nil {
				panic(err)
			}
			if v.Response != nil {
				frames[v.ID], _ = hex.DecodeString(v.Response.Frame)
			}
		}
		f.Close()
	}
	config := protocol.Command{Flag: protocol.FlagResponse, Body: []byte("brokerClusterName=DefaultCluster\nbrokerName=broker-a\n")}
	frames["config"] = config.Append(nil) // built here, because the captured configurations are long
	return frames
})

// recordedAddr is the address that the recorded broker advertised.
const recordedAddr = "127.0.0.2:20911"

// server is a fake server that replays a recorded response for each request code.
type server struct {
	addr    string
	mu      sync.Mutex
	answers map[int32]string // the exchange ID to replay, by request code
	asked   []*protocol.Command
}

func (s *server) Begin()                   {}
func (s *server) Flush()                   {}
func (s *server) Closed(*remoting.Session) {}

func (s *server) Serve(session *remoting.Session, c *protocol.Command) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := new(protocol.Command)
	if err := kept.Decode(c.Append(nil)); err != nil {
		panic(err)
	}
	s.asked = append(s.asked, kept)
	frame := recorded()[s.answers[c.Code]]
	if frame == nil {
		session.Out = c.Reply(protocol.RespRequestCodeNotSupported, " request type not supported").Append(session.Out)
		return
	}
	var answer protocol.Command
	if err := answer.Decode(frame); err != nil {
		panic(err)
	}
	answer.Opaque = c.Opaque
	if len(answer.Body) > 0 && answer.Body[0] == '{' {
		answer.Body = bytes.ReplaceAll(answer.Body, []byte(recordedAddr), []byte(s.addr))
	}
	session.Out = answer.Append(session.Out)
}

// requests returns the received requests that have the given code.
func (s *server) requests(code int32) (list []*protocol.Command) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.asked {
		if c.Code == code {
			list = append(list, c)
		}
	}
	return list
}

// field returns a header field of a request.
func field(c *protocol.Command, name string) string {
	v, _ := c.Ext.Get(name)
	return string(v)
}

// connected starts a fake server with the default responses plus the given ones, and connects a Client to it.
func connected(t *testing.T, answers map[int32]string) (*Client, *server) {
	t.Helper()
	s := &server{answers: map[int32]string{
		protocol.ReqGetBrokerClusterInfo: "mqadmin/1", protocol.ReqGetRouteinfoByTopic: "java-send/1",
	}}
	for code, id := range answers {
		s.answers[code] = id
		if id != "" {
			require.Contains(t, recorded(), id)
		}
	}
	srv, err := remoting.New(remoting.Options{NoLoop: true, NewWorker: func(remoting.Driver) remoting.Worker { return s }})
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s.addr = ln.Addr().String()
	srv.Listen("broker", ln)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- srv.Serve(ctx) }()
	c, err := Connect(t.Context(), s.addr, Options{})
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, c.Close())
		cancel()
		<-done
	})
	return c, s
}

func names(topics []Topic) (list []string) {
	for _, t := range topics {
		list = append(list, t.Name)
	}
	return list
}

func printableProperties(props []byte) string {
	return strings.NewReplacer("\x01", "=", "\x02", ";").Replace(string(props))
}
