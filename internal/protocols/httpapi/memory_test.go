package httpapi

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/testing/testenv"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/message"
)

// exhaustMemory takes the share of the rig's client.
func (r *rig) exhaustMemory() (release func()) {
	budget := r.api.opts.Router.Memory()
	h := budget.Begin(r.t.Context(), netip.MustParseAddr("127.0.0.1"), nil)
	h.Add(budget.Stats().Limit / 2)
	r.t.Cleanup(h.Release)
	return h.Release
}

func (r *rig) awaitMemory(reserved, waiting int64) {
	r.t.Helper()
	require.Eventually(r.t, func() bool {
		s := r.api.opts.Router.Memory().Stats()
		return (reserved < 0 || s.Reserved == reserved) && s.Waiting == waiting
	}, time.Minute, time.Millisecond)
}

// sendZeros stores a compressed message in topic Z, and returns the path of the message.
func (r *rig) sendZeros(size int) string {
	var packed bytes.Buffer
	w := zlib.NewWriter(&packed)
	w.Write(make([]byte, size))
	w.Close()
	request := messaging.SendRequest("Z", 0, false, message.AppendProperty(nil, message.PropertyKeys, "k"), packed.Bytes())
	request.SysFlag = message.FlagCompressed
	sent, err := r.b.Send(r.t.Context(), broker.ServerCaller(), request)
	require.NoError(r.t, err)
	return fmt.Sprintf("/messages/%s/%d", r.b.Config().Name, sent.Positions[0])
}

func TestLargeRequestsWaitForMemoryAndSmallOnesDoNot(t *testing.T) {
	const size = 290 << 10
	r := start(t)
	at, long := r.sendZeros(size), strings.Repeat("x", size)
	for _, c := range []struct {
		line, body string
		answer     int // bytes at least
	}{
		{"POST /topics/T/messages", long, 1},
		{"POST /topics/T/batch", `{"messages":[{"body":"` + long + `"}]}`, 1},
		{"GET " + at, "", 6 * size},
		{"GET " + at + "/body", "", size},
		{"GET /topics/Z/messages?from=earliest", "", 6 * size},
		{"GET /topics/Z/messages?key=k", "", 6 * size},
		{"GET /messages?key=k", "", 6 * size},
		{"GET /topics/Z/search?text=x", "", 1},
		{"GET /topics/Z/events?from=earliest&for=1ms", "", 6 * size},
		{"POST /topics/Z/receive?group=G", "", 6 * size},
	} {
		release, small := r.exhaustMemory(), make(chan error, 1)
		go func() {
			defer release()
			for r.api.opts.Router.Memory().Stats().Waiting == 0 && t.Context().Err() == nil {
				runtime.Gosched()
			}
			response, err := r.server.Client().Post(r.server.URL+Prefix+"/topics/T/messages", "", strings.NewReader("small"))
			if err == nil && response.Body.Close() == nil && response.StatusCode != http.StatusOK {
				err = fmt.Errorf("status %d", response.StatusCode)
			}
			small <- err
		}()
		waits := r.api.opts.Router.Memory().Stats().Waits
		require.GreaterOrEqual(t, len(r.do(c.line, c.body)), c.answer, c.line)
		require.Greater(t, r.api.opts.Router.Memory().Stats().Waits, waits, c.line)
		require.NoError(t, <-small)
		r.awaitMemory(0, 0)
	}
	require.Equal(t, string(make([]byte, size)), ask[browse.Message](r, "GET "+at, "").Body)
}

func TestAnnouncedBodyTakesNoMemory(t *testing.T) {
	r := start(t)
	conn, err := net.Dial("tcp", r.server.Listener.Addr().String())
	require.NoError(t, err)
	defer conn.Close()
	const size = 300 << 10
	fmt.Fprintf(conn, "POST %s/topics/T/messages HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", Prefix, size)
	_, err = io.ReadFull(conn, make([]byte, len("HTTP/1.1 100")))
	require.NoError(t, err)
	require.Equal(t, memory.Stats{Limit: memory.DefaultLimit}, r.api.opts.Router.Memory().Stats())
	conn.Write(make([]byte, 2*firstBytes))
	r.awaitMemory(bytesCopies*size, 0)
	conn.Close()
	r.awaitMemory(0, 0)
}

func TestJSONWithTooManyValuesIsRefusedBeforeItIsDecoded(t *testing.T) {
	r := start(t, func(o *Options) { o.Config.MaxMessageBytes = 4 << 20 })
	p := r.refused("413 too-large", "POST /topics/T/batch", `{"messages":[`+strings.Repeat("{}, ", maxContainers))
	require.Equal(t, "65536", p.Limit)
	p = r.refused("413 too-large", "POST /topics/T/batch", `{"messages":[{"keys":[`+strings.Repeat("0,", maxValues))
	require.Equal(t, "1048576", p.Limit)
	r.do("POST /topics/T/batch", `{"messages":[{"body":"`+strings.Repeat(`{\",`, 2*maxContainers)+`"}]}`)
}

func TestDefinitionsWithTooManyValuesAreRefusedBeforeTheyAreDecoded(t *testing.T) {
	r := start(t)
	empties := strings.Repeat("{},", maxBulkItems) + "{}]}"
	// In UTF-16, one byte of the second character is a quotation mark.
	utf16 := "\xff\xfe" + strings.Replace(strings.Join(strings.Split(`{"a?":0,"topics":[`+empties, ""), "\x00")+"\x00", "?\x00", "\x22\x4e", 1)
	for body, limit := range map[string]string{
		`{"topics":[` + empties: "262144", utf16: "262144", "{" + strings.Repeat(`"a":0,`, maxValues) + `"a":0}`: "1048576",
	} {
		var p problem.Problem
		require.Less(t, testenv.Allocated(func() { p = r.refused("413 too-large", "POST /definitions", body) }), int64(16*len(body)))
		require.Equal(t, limit, p.Limit)
	}
}
