package metaq_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq"
	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/message"
)

// freeAddress is on a loopback address of its own, so that nobody takes the port meanwhile.
func freeAddress(t *testing.T) string {
	ln, err := net.Listen("tcp", fmt.Sprintf("127.%d.%d.%d:0", 1+rand.N(250), rand.N(250), 1+rand.N(250)))
	require.NoError(t, err)
	defer ln.Close()
	return ln.Addr().String()
}

func isReady(addr string) bool {
	once := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := once.Get("http://" + addr + "/readyz")
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

func TestEmbeddedBrokersFormACluster(t *testing.T) {
	t.Parallel()
	join := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	nodes, errs := make([]*metaq.Embedded, 3), make([]error, 3)
	var starting sync.WaitGroup
	for i, addr := range join {
		starting.Go(func() {
			nodes[i], errs[i] = metaq.Start(t.Context(), metaq.Options{Dir: t.TempDir(), Addr: addr, Join: join, Settings: map[string]string{"segment-bytes": "16MiB"}})
		})
	}
	starting.Wait()
	require.NoError(t, errors.Join(errs...))
	for _, b := range nodes {
		t.Cleanup(func() { require.NoError(t, b.Close()) })
	}
	for _, addr := range join { // a new replica has no vote before it has caught up
		require.Eventually(t, func() bool { return isReady(addr) }, 2*time.Minute, 20*time.Millisecond)
	}
	c, err := client.New(strings.Join(join, ";"))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer(client.Retries(100), client.SendLimit(2*time.Minute), client.Pick(func(*client.Message, []client.Queue) int { return 0 }))
	require.NoError(t, err)
	m := &client.Message{Topic: "T", Body: []byte("x")}
	first, err := p.Send(t.Context(), m)
	require.NoError(t, err)
	host, _, err := message.ParseOffsetID(first.OffsetID)
	require.NoError(t, err)
	leader := slices.IndexFunc(join, func(addr string) bool { return strings.HasPrefix(addr, host.Addr().String()+":") })
	require.NoError(t, nodes[leader].Close())
	second, err := p.Send(t.Context(), m)
	require.NoError(t, err)
	require.Greater(t, second.Offset, first.Offset)
}

func TestAContextEndsTheWaitForOtherNodes(t *testing.T) {
	o := metaq.Options{Dir: t.TempDir(), Join: []string{freeAddress(t), freeAddress(t)}}
	_, err := metaq.Start(t.Context(), o)
	require.ErrorContains(t, err, "Options.Addr")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	o.Addr = o.Join[0]
	_, err = metaq.Start(ctx, o)
	require.ErrorIs(t, err, context.Canceled)
	o.Join = nil
	start(t, o) // port and folder are free
}
