package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/metaqtest"
)

func numberedLines(n int) string {
	var lines strings.Builder
	for i := range n {
		fmt.Fprintf(&lines, "%04d\n", i+1)
	}
	return lines.String()
}

// sendLines sends standard input, and returns where each message went.
func sendLines(t *testing.T, input, flags string) (sent []admin.Sent) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(succeeds(t, input, "message send --output json "+flags)), &sent))
	return sent
}

func TestSendOnACluster(t *testing.T) {
	c := metaqtest.StartCluster(t)
	testcluster.WaitPreferredLeaders(t, c.Addr(), len(c.Shards()))
	c.CreateTopic("orders", 2)
	server := " --server " + c.Addr()

	sent := sendLines(t, numberedLines(1200), "--topic orders"+server)
	require.Len(t, sent, 1200)
	queues := 2 * len(c.Shards())
	for i, s := range sent {
		require.Equal(t, []any{sent[i%queues].Queue, int64(i / queues)}, []any{s.Queue, s.Offset}, "line %d", i+1)
	}
	last := c.Shards()[len(c.Shards())-1]
	require.Equal(t, admin.Queue{Topic: "orders", Broker: last, ID: 1}, sendLines(t, "x", "--topic orders -q 1 --shard "+last+server)[0].Queue)

	api := apiclient.Client{Address: c.Addr()}
	for _, key := range []string{"a", "customer-7", "订单", "polygenelubricants"} { // the hash of the last is the smallest int32
		var byAPI struct {
			Shard string
			Queue int32
		}
		require.NoError(t, api.Do(t.Context(), http.MethodPost, "/topics/orders/messages?order_key="+key, "x", &byAPI))
		for _, s := range sendLines(t, "1\n2\n", "--topic orders --order-key "+key+server) {
			require.Equal(t, admin.Queue{Topic: "orders", Broker: byAPI.Shard, ID: byAPI.Queue}, s.Queue, key)
		}
	}
	require.Contains(t, succeeds(t, "", "cluster status --server http://"+c.Nodes()[0].Addr()), "3 of 3 voters")
}

func TestSendSources(t *testing.T) {
	l := startLive(t, func(s *daemon.Settings) { s.MaxMessageBytes = 4096 })
	t.Setenv("NAMESRV_ADDR", l.server)
	bodies := func(topic string) string {
		return l.ok("message get --from earliest --count 1000 --raw --terminator | --topic " + topic)
	}

	const saved = "\ufeffa\r\n\r\nb\r\n"
	path := filepath.Join(t.TempDir(), "lines")
	require.NoError(t, os.WriteFile(path, []byte("\xff\xfec\x00\r\x00\n\x00"), 0o600))
	succeeds(t, saved, "message send -t text -q 0")
	succeeds(t, "", "message send -t text -q 0 --lines "+path)
	succeeds(t, saved, "message send -t text -q 0 --file -")
	require.Equal(t, "a|b|c|"+saved+"|", bodies("text"))

	require.NoError(t, os.WriteFile(path, []byte("\ufeff\r\n"), 0o600))
	fails(t, "nothing was sent", "", "message send -t text --lines "+path)
	require.Equal(t, "0 messages sent\n[]\n", succeeds(t, "\n", "message send -t text --output json"))

	out, err := runLine("1\n\n2\n"+strings.Repeat("x", 5000)+"\n"+numberedLines(100), "message send -t long -q 0 --quiet")
	require.Regexp(t, `^line 4 was not sent: MESSAGE_ILLEGAL.*\nsent before line 4: 2 lines\nnothing else was sent$`, err)
	require.Equal(t, "note: topic long did not exist, and this send has created it\n2 messages sent\n", out)
	require.Equal(t, "1|2|", bodies("long"))

	l.ok("topic create stock --queues 4 --attribute cleanup.policy=COMPACTION")
	byOrderKey := sendLines(t, "0", "-t stock -k item-1 --order-key item-1")[0]
	for _, s := range sendLines(t, numberedLines(4), "-t stock -k item-1") {
		require.Equal(t, byOrderKey.Queue, s.Queue)
	}

	succeeds(t, "", "message send -t text -b later --delay 2d")
	require.Regexp(t, `text .* 47h5`, l.ok("timer list"))
	code, _, stderr := metaq("message", "send", "-t", "text", "-b", "x", "-k", "order 8")
	require.Equal(t, exitUsage, code, stderr)
	fails(t, "exclude each other", "", "message send -t text --delay 1s --batch 2")
	fails(t, "is empty", "", "message send -t text --order-key=")
	fails(t, "no such queue", "x", "message send -t text --broker other")
}

// holdingWorker is a script that answers sends only once it has several.
type holdingWorker struct {
	*script
	hold int // the sends after the first are answered in groups of so many
	mu   sync.Mutex
	seen int
	held []byte
}

func (w *holdingWorker) Serve(session *remoting.Session, c *protocol.Command) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := len(session.Out)
	w.script.Serve(session, c)
	if c.Code != protocol.ReqSendMessageV2 {
		return
	}
	w.held, session.Out = append(w.held, session.Out[before:]...), session.Out[:before]
	if w.seen%w.hold == 0 {
		session.Out, w.held = append(session.Out, w.held...), nil
	}
	w.seen++
}

func TestSendsArePipelinedAndAccountedFor(t *testing.T) {
	s := startScriptWith(t, func(s *script) remoting.Worker { return &holdingWorker{script: s, hold: 10} })
	s.answers[protocol.ReqGetTopicConfig] = func(_, reply *protocol.Command) { reply.Ext.SetBool(protocol.FieldOrdered, true) }
	s.answers[protocol.ReqSendMessageV2] = func(c, reply *protocol.Command) {
		if number, _ := strconv.Atoi(string(c.Body)); number == 14 {
			refusal(protocol.RespSystemBusy, "busy")(c, reply)
		} else {
			sent(c, reply)
		}
	}
	_, err := runLine(numberedLines(21), "message send -t orders --quiet --server "+s.addr)
	require.Regexp(t, `^line 14 was not sent: SYSTEM_BUSY.*\nsent before line 14: 13 lines\nstored although later.*: lines 15-21\n`, err)
}

// Apache RocketMQ would reorder two pending sends to one queue.
func TestOtherBrokersGetOneSendAtATimeForEachQueue(t *testing.T) {
	s := startScriptWith(t, func(s *script) remoting.Worker { return &holdingWorker{script: s, hold: 2} })
	require.Len(t, sendLines(t, numberedLines(3), "-t orders --server "+s.addr), 3, "two queues take a send each")

	s = startScript(t)
	s.answers[protocol.ReqSendMessageV2] = func(c, reply *protocol.Command) {
		sent(c, reply)
		if string(c.Body) == "0005" {
			refusal(protocol.RespSystemBusy, "busy")(c, reply)
		}
	}
	_, err := runLine(numberedLines(100), "message send -t orders -q 0 --quiet --server "+s.addr)
	require.Regexp(t, `\nsent before line 5: 4 lines\nnothing else was sent$`, err)
}

func TestAnInterruptEndsASendThatWaitsForInput(t *testing.T) {
	s := startScript(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	s.answers[protocol.ReqSendMessageV2] = func(c, reply *protocol.Command) {
		interrupt()
		sent(c, reply)
	}
	open, w := io.Pipe()
	defer w.Close()
	root := newRoot(io.Discard, io.Discard)
	root.SetIn(io.MultiReader(strings.NewReader("first line\n"), open))
	root.SetArgs(strings.Fields("message send -t orders --timeout 1m --server " + s.addr))
	require.ErrorContains(t, root.ExecuteContext(ctx), "line 2 was not sent: context canceled\nsent before line 2: 1 line\n")
}
