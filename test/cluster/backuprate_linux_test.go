package cluster_test

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestSendsKeepTheirRateDuringABackup compares the rate of senders that use all processors with and without a backup at its default rate, in turns.
// Each backup is killed, and the next one goes on. METAQ_BACKUP_RATE switches the test on: it needs the machine for itself.
func TestSendsKeepTheirRateDuringABackup(t *testing.T) {
	if os.Getenv("METAQ_BACKUP_RATE") == "" {
		t.Skip("METAQ_BACKUP_RATE is not set")
	}
	const connections, turns, window, storedMiB = 64, 8, 3 * time.Second, 1024
	withPlaces(t, func(t *testing.T, p *backupPlace) {
		g, c := newGroup(t).form(3), newAPIClient(t, "")
		require.NoError(t, c.call(t.Context(), g[0], http.MethodPost, "/topics", object{"name": topic}, nil))
		for i, random := 0, make([]byte, 256<<10); i < 2*storedMiB; i++ { // text that compresses to a half
			rand.Read(random)
			eventually(t, func() error {
				_, err := c.send(t.Context(), g[i%3], topic, "", hex.EncodeToString(random))
				return err
			})
		}
		var senders sync.WaitGroup
		var sent atomic.Int64
		defer senders.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		results := make(chan error)
		for i := range connections {
			conn, err := net.Dial("tcp", g[i%len(g)].address)
			require.NoError(t, err)
			context.AfterFunc(ctx, func() { conn.Close() })
			senders.Go(func() { sendRepeatedly(ctx, conn, results) })
		}
		senders.Go(func() {
			for {
				select {
				case err := <-results:
					if sent.Add(1); err != nil && ctx.Err() == nil {
						t.Error(err)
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
		before := childrenTime(t)
		for range turns {
			without += during(idle)
			with += during(func(ctx context.Context) {
				_, err := p.run(ctx, "create", "--to", p.address, "--server", g.addresses())
				require.Error(t, ctx.Err(), "the backup has ended early: %v", err)
			})
		}
		stop()
		t.Logf("the command took %.0f %% of a processor", 100*(childrenTime(t)-before).Seconds()/(turns*window.Seconds()))
		rest, seconds := p.create(g, "--rate=0"), turns*window.Seconds()
		t.Logf("%.0f sends/s without a backup, %.0f with one (%.0f %%), which copied %.0f MiB/s", float64(without)/seconds, float64(with)/seconds,
			100*float64(with)/float64(without), float64(rest.Bytes-rest.Copied)/(1<<20)/seconds)
		require.Greater(t, rest.Bytes-rest.Copied, int64(turns*32<<20), "the backup goes on where it was killed")
		require.GreaterOrEqual(t, float64(with), 0.8*float64(without))
		_, err := p.run(t.Context(), "verify", "--from", p.address)
		require.NoError(t, err)
	})
}

// childrenTime is the processor time of the child processes that have ended.
func childrenTime(t *testing.T) time.Duration {
	var usage syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
