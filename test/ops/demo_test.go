package ops_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/stomptest"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// TestTheDemo follows the last step of the tutorial.
func TestTheDemo(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	temporary, demo := t.TempDir(), localcluster.Command(ctx, binary, "demo", "--port", "0")
	demo.Env, demo.Stderr = append(localcluster.Environment(), "TMPDIR="+temporary), t.Output()
	input, err := demo.StdinPipe()
	require.NoError(t, err)
	pipe, err := demo.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, demo.Start())
	output := bufio.NewScanner(pipe)
	await := func(pattern string) []string {
		for output.Scan() {
			if m := regexp.MustCompile(pattern).FindStringSubmatch(output.Text()); m != nil {
				return m
			}
		}
		require.FailNow(t, "the demo has ended", pattern)
		return nil
	}
	server := await(`clients and commands use (\S+)\.`)[1]
	amqp, stomp := await(`^RabbitMQ's clients use (\S+)\.$`)[1], await(`^STOMP clients use (\S+)\.$`)[1]
	shows := func(line, text string) {
		t.Helper()
		require.Eventually(t, func() bool {
			command := localcluster.Command(ctx, binary, append(strings.Fields(line), "--server", server)...)
			command.Env = localcluster.Environment()
			out, _ := command.CombinedOutput()
			return strings.Contains(string(out), text)
		}, time.Minute, 200*time.Millisecond, line)
	}
	press := func(key string) {
		_, err := io.WriteString(input, key+"\n")
		require.NoError(t, err)
	}
	shows("message send --topic notes --body still-here", "broker-")
	shows("message get --topic payments", "order-")
	rabbit, err := amqptest.Dial(amqp, amqptest.Options{})
	require.NoError(t, err)
	require.NoError(t, rabbit.Close())
	raw, err := net.Dial("tcp", stomp)
	require.NoError(t, err)
	_, err = stomptest.NewConn(raw).Connect()
	require.NoError(t, err)
	require.NoError(t, raw.Close())
	await(`^ +1 +127\.0\.0\.1:\d+ +zone-a$`)
	press("1") // it has served the address so far
	await("Node 1 is killed. Look at http://" + server + "/console/nodes$")
	shows("cluster status", "down")
	shows("message get --topic notes", "still-here")
	page, err := http.Get("http://" + server + "/console/nodes")
	require.NoError(t, err)
	require.NoError(t, page.Body.Close())
	require.Equal(t, http.StatusOK, page.StatusCode)
	press("1")
	shows("cluster status", "survives the failure of 1")
	press("q")
	require.NoError(t, demo.Wait())
	left, err := os.ReadDir(temporary)
	require.NoError(t, err)
	require.Empty(t, left)
}
