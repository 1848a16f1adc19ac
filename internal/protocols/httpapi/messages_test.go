package httpapi

import (
	"bufio"
	"bytes"
	"compress/zlib"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/tracedata"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/message"
)

func TestMessagesAreFound(t *testing.T) {
	r := start(t)
	sent := r.fill(6)
	r.pass(time.Hour)
	r.do("POST /topics/T/messages?queue=2", "new")
	for query, want := range map[string]string{
		"limit=3": "4 5 new", "limit=2&tag=even": "2 4", "from=earliest&limit=2": "0 1 2 3 4 5 new", "from=latest": "", "from=1&until=2&limit=1": "2 3",
		"from=1&queue=1": "3 5", "from=30m": "new", "until=30m&limit=4": "0 1 2 3 4 5", "key=k3": "3", "key=all&limit=2": "4 5", "key=all&from=30m": "",
		"key=all&tag=odd": "1 3 5", "id=" + sent[2].ID: "2", "from=0&limit=1&sql=n+>+3": "4 5",
	} {
		require.Equal(t, want, strings.Join(bodies(all[browse.Message](r, "/topics/T/messages?"+query)), " "), query)
	}
	m := ask[browse.Message](r, "GET /messages/"+at(sent[3].Ref), "")
	require.Equal(t, []any{"odd", []string{"all", "k3"}, "3"}, []any{m.Tag, m.Keys, m.Properties["n"]})
	require.Equal(t, m, ask[browse.Message](r, "GET /messages/"+m.OffsetID, ""))
	require.Equal(t, m, ask[browse.Message](r, "GET /messages/"+m.ID+"?topic=T", ""))

	r.do("POST /topics/"+message.TopicTrace+"/messages?key="+m.ID, strings.ReplaceAll("SubBefore 7 region G request "+m.ID+" 0\x02", " ", "\x01"))
	require.Equal(t, "G", items[tracedata.TraceEvent](r, "GET /traces/"+m.ID)[0].Group)
}

func TestPagesOfUnevenQueuesHaveEachMessageOnceAndInOrder(t *testing.T) {
	r := start(t)
	var want []string
	for i, n := range []int{1000, 1, 63, 1000, 64, 1000, 65, 1000, 130} {
		var messages []string
		for range n {
			want = append(want, fmt.Sprint(len(want)))
			messages = append(messages, fmt.Sprintf(`{"body":%q,"queue":%d,"tag":"t%d"}`, want[len(want)-1], i*i%5, i))
		}
		r.do("POST /topics/T/batch", `{"messages":[`+strings.Join(messages, ",")+"]}")
	}
	require.Equal(t, want, bodies(all[browse.Message](r, "/topics/T/messages?from=earliest&limit=333")))
	require.Equal(t, want[len(want)-200:], bodies(items[browse.Message](r, "GET /topics/T/messages?limit=200")))
	require.Equal(t, want[len(want)-130:], bodies(all[browse.Message](r, "/topics/T/messages?from=earliest&tag=t8")), "behind an empty page")
}

func TestBodiesOfAllKindsAreShownSafely(t *testing.T) {
	r := start(t)
	pack := func(flag int32, body string, open func(io.Writer) io.WriteCloser) {
		var packed bytes.Buffer
		w := open(&packed)
		io.WriteString(w, body)
		w.Close()
		r.classic(packed.Bytes(), message.FlagCompressed|flag, "")
	}
	pack(0, "你好", func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) })
	pack(message.FlagCompressionZSTD, "<b>", func(w io.Writer) io.WriteCloser { z, _ := zstd.NewWriter(w); return z })
	pack(message.FlagCompressionLZ4, strings.Repeat("x", 17<<20), func(w io.Writer) io.WriteCloser { return lz4.NewWriter(w) })
	r.classic([]byte("\xff\x00"), message.FlagCompressed, "")
	list := items[browse.Message](r, "GET /topics/T/messages?body_limit=4")
	require.Equal(t, []string{"你", "<b>", "xxxx", "\xff\x00"}, bodies(list))
	require.Equal(t, []any{true, "zlib"}, []any{list[0].Truncated, list[3].Compression})
	require.Equal(t, "lz4", ask[browse.Message](r, "GET /messages/"+at(list[2].Ref), "").Compression)
	require.Equal(t, "你好", r.do("GET /messages/"+at(list[0].Ref)+"/body", ""))
	h := r.open("GET /messages/"+at(list[1].Ref)+"/body", "").Header
	require.Equal(t, []string{bytesType, "nosniff"}, []string{h.Get("Content-Type"), h.Get("X-Content-Type-Options")})
}

func TestABatchKeepsTheOrderOfEachKey(t *testing.T) {
	r := start(t)
	page := ask[manage.Page[messaging.Outcome]](r, "POST /topics/T/batch",
		`{"messages":[{"body":"0","order_key":"a"},{"body":"1","order_key":"b"},{"body_base64":"Mg==","order_key":"a"},{"body":"3","delay_ms":3600000}]}`)
	for i, o := range page.Items {
		m := ask[browse.Message](r, "GET /messages/"+at(o.Sent.Ref), "")
		require.Equal(t, []any{fmt.Sprint(i), o.Sent.ID, o.Sent.Offset}, []any{m.Body, m.ID, m.Offset})
	}
	require.Equal(t, 'a'%8, ask[messaging.Sent](r, "POST /topics/T/messages?order_key=a", "4").Queue, "as Java's SelectMessageQueueByHash")
	require.Equal(t, []string{"0", "2", "4"}, bodies(r.receive("queue=1&max=9")))
	require.Equal(t, []string{"1"}, bodies(r.receive("max=9")))
}

// listener reads server-sent events.
type listener struct {
	t     testing.TB
	lines *bufio.Scanner
	last  map[string]string // value of each field
}

func (r *rig) listen(target string, headers ...string) *listener {
	response := r.open("GET "+target, "", headers...)
	require.Equal(r.t, eventsType, response.Header.Get("Content-Type"))
	return &listener{r.t, bufio.NewScanner(response.Body), map[string]string{}}
}

// hear waits for the next event of a kind.
func hear[T any](l *listener, event string) (data T) {
	l.t.Helper()
	for l.lines.Scan() {
		name, value, _ := strings.Cut(l.lines.Text(), ": ")
		l.last[name] = value
		if name == "" && l.last["event"] == event {
			require.NoError(l.t, json.Unmarshal([]byte(l.last["data"]), &data))
			return data
		}
	}
	require.FailNow(l.t, "the stream has ended", "%v", l.last)
	return data
}

func TestATopicIsFollowedAndResumed(t *testing.T) {
	r := start(t)
	r.fill(2)
	l := r.listen("/topics/T/events?tag=odd")
	r.do("POST /topics/T/messages?tag=even", "other")
	r.do("POST /topics/T/messages?tag=odd", "a\n\nevent: b")
	require.Equal(t, "a\n\nevent: b", hear[browse.Message](l, "message").Body)
	r.do("POST /topics/T/messages?tag=odd", "missed")
	require.Equal(t, "missed", hear[browse.Message](r.listen("/topics/T/events?tag=odd", "Last-Event-ID", l.last["id"]), "message").Body)
	require.Equal(t, 5, strings.Count(r.do("GET /topics/T/events?from=earliest&for=1ms", ""), "event: message"))
}

func TestAStreamEndsWithItsToken(t *testing.T) {
	var revoked atomic.Bool
	r := start(t, func(o *Options) {
		o.Authenticate = func(c *broker.Caller, _ string) error {
			if !revoked.Load() {
				c.Role = broker.Viewer
			}
			return nil
		}
	})
	r.fill(1)
	l := r.listen("/topics/T/events")
	revoked.Store(true)
	r.classic([]byte("secret"), 0, "")
	require.Equal(t, "unauthenticated", hear[problem.Problem](l, "problem").Code)
}
