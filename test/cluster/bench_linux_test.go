package cluster_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// BenchmarkHTTPSends sends bodies of 1 KiB to three nodes with three shards, over 64 connections that are spread over the nodes. METAQ_BIN names the program.
func BenchmarkHTTPSends(b *testing.B) {
	const connections, warmUp = 64, 1000
	for _, durability := range []string{"async", "sync"} {
		b.Run(durability, func(b *testing.B) {
			g := newGroup(b).form(3, "--durability="+durability)
			require.NoError(b, newAPIClient(b, "").call(b.Context(), g[0], http.MethodPost, "/topics", object{"name": topic}, nil))
			var senders sync.WaitGroup
			defer senders.Wait()
			ctx, stop := context.WithCancel(b.Context())
			defer stop()
			results := make(chan error)
			for i := range connections {
				conn, err := net.Dial("tcp", g[i%len(g)].address)
				require.NoError(b, err)
				context.AfterFunc(ctx, func() { conn.Close() })
				senders.Go(func() { sendRepeatedly(ctx, conn, results) })
			}
			for range warmUp {
				require.NoError(b, <-results)
			}
			for b.Loop() {
				if err := <-results; err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "sends/s")
		})
	}
}

// sendRepeatedly writes a prepared request: http.Client would take much of the processor time that the nodes share with it.
func sendRepeatedly(ctx context.Context, conn net.Conn, results chan<- error) {
	body, answers := strings.Repeat("x", 1024), bufio.NewReader(conn)
	request := fmt.Appendf(nil, "POST /api/v1/topics/%s/messages HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", topic, conn.RemoteAddr(), len(body), body)
	send := func() error {
		if _, err := conn.Write(request); err != nil {
			return err
		}
		response, err := http.ReadResponse(answers, nil)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		answer, err := io.ReadAll(response.Body)
		if response.StatusCode/100 != 2 {
			return fmt.Errorf("%s: %s", response.Status, answer)
		}
		return err
	}
	for {
		select {
		case results <- send():
		case <-ctx.Done():
			return
		}
	}
}
