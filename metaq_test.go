package metaq_test

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/metaqio/metaq"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func start(t *testing.T, o metaq.Options) *metaq.Embedded {
	t.Helper()
	b, err := metaq.Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	return b
}

// sendAndGetOffset sends a message and returns its queue offset.
func sendAndGetOffset(t *testing.T, b *metaq.Embedded) string {
	t.Helper()
	c, err := remoting.Dial(t.Context(), b.Addr(), remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(t, err)
	defer func() { c.Close(); <-c.Done() }()
	cmd := &protocol.Command{Code: protocol.ReqSendMessage, Version: protocol.ServerVersion, Body: []byte("x")}
	h := protocol.SendMessageRequest{ProducerGroup: []byte("P"), Topic: []byte("T"), DefaultTopic: []byte("TBW102"), DefaultTopicQueueNums: 1}
	h.Encode(&cmd.Ext)
	a, err := c.Call(t.Context(), cmd)
	require.NoError(t, err)
	require.Equal(t, protocol.RespSuccess, int(a.Code), a.Remark)
	offset, _ := a.Ext.Get("queueOffset")
	return string(offset)
}

func TestTheDataStays(t *testing.T) {
	o := metaq.Options{Dir: filepath.Join(t.TempDir(), "new", "queue")}
	b := start(t, o)
	require.Equal(t, "0", sendAndGetOffset(t, b))
	require.NoError(t, b.Close())
	require.NoError(t, b.Close())
	o.Addr = b.Addr()
	b = start(t, o)
	require.Equal(t, o.Addr, b.Addr())
	require.Equal(t, "1", sendAndGetOffset(t, b))
}

func TestErrors(t *testing.T) {
	o := metaq.Options{Dir: t.TempDir()}
	first := start(t, o)
	_, err := metaq.Start(t.Context(), o)
	require.ErrorIs(t, err, metaq.ErrFolderInUse)
	require.ErrorContains(t, err, o.Dir)

	other := t.TempDir()
	_, err = metaq.Start(t.Context(), metaq.Options{Dir: other, Addr: first.Addr()})
	require.ErrorIs(t, err, syscall.EADDRINUSE)
	require.ErrorContains(t, err, first.Addr())
	_, err = metaq.Start(t.Context(), metaq.Options{Dir: other, Addr: "0.0.0.0:0"})
	require.ErrorContains(t, err, "allow-anonymous")
	_, err = metaq.Start(t.Context(), metaq.Options{Dir: other, Settings: map[string]string{"retention-tme": "1h"}})
	require.ErrorContains(t, err, `did you mean "retention-time"?`)
	_, err = metaq.Start(t.Context(), metaq.Options{Dir: other, Settings: map[string]string{"http-port": "80"}})
	require.ErrorContains(t, err, "setting http-port: Options.Dir and Options.Addr say that")
	_, err = metaq.Start(t.Context(), metaq.Options{})
	require.ErrorContains(t, err, "Options.Dir")
	left, err := os.ReadDir(other)
	require.NoError(t, err)
	require.Empty(t, left)
	start(t, metaq.Options{Dir: other, Addr: "0.0.0.0:0", Settings: map[string]string{"allow-anonymous": "true"}})
}

func TestItEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	o := metaq.Options{Dir: t.TempDir()}
	b, err := metaq.Start(ctx, o)
	require.NoError(t, err)
	sendAndGetOffset(t, b)
	cancel()
	<-b.Done()
	require.NoError(t, b.Close())
	require.Equal(t, "1", sendAndGetOffset(t, start(t, o)))
}

func TestEveryPortSpeaksHTTP(t *testing.T) {
	b := start(t, metaq.Options{Dir: t.TempDir()})
	answer, err := http.Get("http://" + b.Addr() + "/metrics")
	require.NoError(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	require.Contains(t, string(body), "metaq_")
	http.DefaultClient.CloseIdleConnections()
}
