package cluster_test

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// BenchmarkSendsDuringABackup compares the rate of senders that use all processors with and without a backup at its default rate, in turns.
// Each backup is killed, and the next one goes on. It needs the machine for itself.
func BenchmarkSendsDuringABackup(b *testing.B) {
	const connections, turns, window, storedMiB = 64, 8, 3 * time.Second, 1024
	withPlaces(b, func(b *testing.B, p *backupPlace) {
		g, c := newGroup(b).form(3), newAPIClient(b, "")
		require.NoError(b, c.call(b.Context(), g[0], http.MethodPost, "/topics", object{"name": topic}, nil))
		for i, random := 0, make([]byte, 256<<10); i < 2*storedMiB; i++ { // text that compresses to a half
			rand.Read(random)
			eventually(b, func() error {
				_, err := c.send(b.Context(), g[i%3], topic, "", hex.EncodeToString(random))
				return err
			})
		}
		var senders sync.WaitGroup
		var sent atomic.Int64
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
		senders.Go(func() {
			for {
				select {
				case err := <-results:
					sent.Add(1)
					if err != nil && ctx.Err() == nil {
						b.Error(err)
						stop()
					}
				case <-ctx.Done():
					return
				}
			}
		})
		during := func(f func(context.Context)) int64 {
			ctx, cancel := context.WithTimeout(ctx, window)
			defer cancel()
			before := sent.Load()
			f(ctx)
			return sent.Load() - before
		}
		idle := func(ctx context.Context) { <-ctx.Done() }
		during(idle)
		var without, with int64
		before := childrenTime(b)
		for range turns {
			without += during(idle)
			with += during(func(ctx context.Context) {
				_, err := p.run(ctx, "create", "--to", p.address, "--server", g.addresses())
				require.Error(b, ctx.Err(), "the backup has ended early: %v", err)
			})
		}
		stop()
		seconds := turns * window.Seconds()
		b.ReportMetric(100*(childrenTime(b)-before).Seconds()/seconds, "command-cpu-percent")
		rest := p.create(g, "--rate=0")
		b.ReportMetric(float64(without)/seconds, "sends/s-without")
		b.ReportMetric(float64(with)/seconds, "sends/s-with")
		b.ReportMetric(float64(with)/float64(without), "with/without")
		b.ReportMetric(float64(rest.Bytes-rest.Copied)/(1<<20)/seconds, "copied-MiB/s")
		_, err := p.run(b.Context(), "verify", "--from", p.address)
		require.NoError(b, err)
	})
}

// childrenTime is the processor time of the child processes that have ended.
func childrenTime(t testing.TB) time.Duration {
	var usage syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
