package diskbudget

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const mib = 1 << 20

// replay is a group's requests, each of which reads again as soon as it has its answer.
type replay struct {
	Reader
	requests int
	bytes    int64 // of a read
}

// elapse lets the fake time pass.
func elapse(d time.Duration) { <-time.After(d) }

// run has groups read for a while from a disk that does one read at a time, and returns the MiB a second of each.
func run(b *Budget, diskRate float64, d time.Duration, groups ...replay) map[string]float64 {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	var readers sync.WaitGroup
	disk, rates := make(chan struct{}, 1), map[string]float64{} // the disk guards the rates
	for _, g := range groups {
		for range g.requests {
			readers.Go(func() {
				for ctx.Err() == nil {
					turn, err := b.Acquire(ctx, g.Reader)
					if err != nil {
						continue
					}
					disk <- struct{}{}
					elapse(time.Duration(float64(g.bytes) / diskRate * float64(time.Second)))
					rates[g.Group] += float64(g.bytes) / mib / d.Seconds()
					<-disk
					turn.Charge(g.bytes)
					turn.Release()
				}
			})
		}
	}
	readers.Wait()
	return rates
}

func enter(t *testing.T, b *Budget, r Reader) *Permit {
	turn, err := b.Acquire(t.Context(), r)
	require.NoError(t, err)
	return turn
}

// read is one whole turn. It returns how long the reader has waited.
func read(t *testing.T, b *Budget, r Reader, bytes int64) time.Duration {
	began := time.Now()
	turn := enter(t, b, r)
	turn.Charge(bytes)
	turn.Release()
	return time.Since(began)
}

func bubble(t *testing.T, test func(*testing.T, *Budget)) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Options{})
		test(t, b)
		require.Zero(t, b.running, "every slot is free again")
		require.Empty(t, b.waiting)
	})
}

func TestGroupsShareTheRateEqually(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		b.SetRate(120 * mib)
		rates := run(b, 2000*mib, 30*time.Second, replay{Reader{Group: "many"}, 64, mib}, replay{Reader{Group: "large"}, 8, 4 * mib},
			replay{Reader{Group: "small"}, 8, mib / 4}, replay{Reader{Group: "one"}, 1, mib})
		require.InDeltaMapValues(t, map[string]float64{"many": 30, "large": 30, "small": 30, "one": 30}, rates, 1.5)
	})
}

func TestGroupsShareASlowDiskAndUseAllOfIt(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		// Reads of a replay have 1 to 3 times the size of its read-ahead.
		rates := run(b, 300*mib, 30*time.Second,
			replay{Reader{Group: "many"}, 64, 2 * mib}, replay{Reader{Group: "large"}, 8, 6 * mib}, replay{Reader{Group: "small"}, 4, 2 * mib})
		require.InDelta(t, 300, rates["many"]+rates["large"]+rates["small"], 3)
		for group, rate := range rates {
			require.Greater(t, rate, 300.0/4, "%s of %v", group, rates)
		}
	})
}

func TestOneRequestAtATimeGetsItsShareOfASlowDisk(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		rates := run(b, 300*mib, 30*time.Second, replay{Reader{Group: "a"}, 64, mib}, replay{Reader{Group: "b"}, 16, mib}, replay{Reader{Group: "one"}, 1, mib})
		require.InDelta(t, 300, rates["a"]+rates["b"]+rates["one"], 3)
		require.Greater(t, rates["one"], 300.0/4, rates)
	})
}

// The others are never stopped for a group with small reads, which would leave the disk idle.
func TestSmallReadsKeepHalfOfTheSlotsOfASlowDisk(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		rates := run(b, 300*mib, 30*time.Second,
			replay{Reader{Group: "many"}, 64, mib}, replay{Reader{Group: "large"}, 8, 4 * mib}, replay{Reader{Group: "small"}, 8, mib / 4})
		require.InDelta(t, 300, rates["many"]+rates["large"]+rates["small"], 3)
		require.Greater(t, rates["small"], 0.95*300/6, "four of its reads for one of each other group: %v", rates)
	})
}

func TestAGroupThatReadsRarelyLeavesOthersTheirSlots(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		read(t, b, Reader{Group: "busy"}, 100*mib)
		rare := enter(t, b, Reader{Group: "rare"})
		elapse(time.Millisecond)
		rare.Release()
		elapse(2 * time.Millisecond)
		for range defaultSlots / 2 {
			defer enter(t, b, Reader{Group: "busy"}).Release()
		}
	})
}

func TestAGroupsLimitLeavesTheRestToOthers(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		b.SetRate(100 * mib)
		rates := run(b, 2000*mib, 30*time.Second, replay{Reader{Group: "limited", Limit: 10 * mib, Mode: Poll}, 64, mib}, replay{Reader{Group: "free"}, 2, mib})
		require.InEpsilon(t, 10, rates["limited"], 0.05)
		require.InEpsilon(t, 90, rates["free"], 0.05)
	})
}

func TestAGroupThatReadAloneIsNotPunishedLater(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		b.SetRate(100 * mib)
		early, late := replay{Reader{Group: "early"}, 8, mib}, replay{Reader{Group: "late"}, 8, mib}
		read(t, b, late.Reader, mib)
		require.InEpsilon(t, 100, run(b, 2000*mib, time.Minute, early)["early"], 0.05)
		require.InDeltaMapValues(t, map[string]float64{"early": 50, "late": 50}, run(b, 2000*mib, 10*time.Second, early, late), 2.5)
	})
}

func TestAGroupTakesAtMostHalfOfTheSlots(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		for range defaultSlots / 2 {
			defer enter(t, b, Reader{Group: "stuck"}).Release()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := b.Acquire(ctx, Reader{Group: "stuck", Mode: Poll})
		require.ErrorIs(t, err, context.DeadlineExceeded, "without a limit, asking again would not help")
		require.Zero(t, read(t, b, Reader{Group: "other"}, mib))
	})
}

func TestALargeReadPassesAsDebt(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		r := Reader{Group: "G", Limit: mib}
		require.Zero(t, read(t, b, r, 10*mib))
		began := time.Now()
		_, err := b.Acquire(t.Context(), Reader{Group: "G", Limit: mib, Mode: Poll})
		require.ErrorIs(t, err, ErrLimited)
		require.Equal(t, MaxWait, time.Since(began))
		require.Zero(t, read(t, b, Reader{Group: "other"}, mib))
		require.Equal(t, 10*time.Second-MaxWait, read(t, b, r, 10*mib))
		require.Zero(t, read(t, b, Reader{Group: "G"}, mib), "the debt ends with the limit")
	})
}

func TestADebtKeepsItsBytesWhenTheLimitChanges(t *testing.T) {
	for limit, want := range map[float64]time.Duration{mib / 2: 16 * time.Second, 4 * mib: 2 * time.Second} {
		bubble(t, func(t *testing.T, b *Budget) {
			read(t, b, Reader{Group: "G", Limit: mib}, 8*mib)
			require.Equal(t, want, read(t, b, Reader{Group: "G", Limit: limit}, 0))
		})
	}
}

func TestLeasedReadsDoNotWaitForALimitButOweATurn(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		read(t, b, Reader{Group: "G", Mode: Leased}, mib)
		require.False(t, b.Owes([]byte("G")), "without a limit")
		leased := Reader{Group: "G", Limit: mib, Mode: Leased}
		require.Zero(t, read(t, b, leased, 2*mib)+read(t, b, leased, 2*mib))
		require.True(t, b.Owes([]byte("G")))
		require.False(t, b.Owes([]byte("other")))
		require.Equal(t, 4*time.Second, read(t, b, Reader{Group: "G", Limit: mib}, 0))
		require.False(t, b.Owes([]byte("G")))
	})
}

func TestReduction(t *testing.T) {
	for name, c := range map[string]struct {
		setting               int64
		disk, before, reduced float64
	}{
		"to a quarter":          {Auto, 400, 400, 100},
		"not below a minimum":   {Auto, 40, 40, 16},
		"of a fixed rate":       {200 * mib, 400, 200, 50},
		"not above the setting": {8 * mib, 400, 8, 8},
		"not without a limit":   {0, 400, 400, 400},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, b *Budget) {
				rate := func() float64 { return run(b, c.disk*mib, 10*time.Second, replay{Reader{Group: "G"}, 8, mib / 2})["G"] }
				b.SetRate(c.setting)
				require.InEpsilon(t, c.before, rate(), 0.05)
				for range 2 { // the second call does not reduce further
					b.SetReduced(true)
					require.InEpsilon(t, c.reduced, rate(), 0.05)
				}
				require.Equal(t, c.setting != 0, b.Snapshot().Reduced)
				b.SetReduced(false)
				require.InEpsilon(t, c.before, rate(), 0.05)
			})
		})
	}
}

func TestAWaitEndsWithItsContextOrItsLimit(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		b.SetRate(1)
		read(t, b, Reader{Group: "G"}, mib)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		for _, ctx := range []context.Context{ctx, t.Context()} {
			go func() {
				turn, err := b.Acquire(ctx, Reader{Group: "G"})
				if err == nil {
					turn.Release()
					turn.Release()
				}
				ended <- err
			}()
		}
		synctest.Wait()
		require.Equal(t, 2, b.Snapshot().Groups[0].Waiting)
		began := time.Now()
		cancel()
		require.ErrorIs(t, <-ended, context.Canceled)
		require.Equal(t, 1, b.Snapshot().Groups[0].Waiting)
		b.SetRate(Auto)
		require.NoError(t, <-ended)
		require.Zero(t, time.Since(began))
	})
}

func TestACancelledReaderThatGetsATurnGivesItBack(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 100 { // select takes either case
			if turn, err := b.Acquire(ctx, Reader{Group: "G"}); err == nil {
				turn.Release()
			}
		}
	})
}

func TestALongReaderIsPaced(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		b.SetRate(8 * mib)
		began, turn := time.Now(), enter(t, b, Reader{Group: Server})
		defer turn.Release()
		for range 80 * 16 {
			b.Charge(mib / 16)
			require.NoError(t, turn.Pace(t.Context()))
		}
		require.InEpsilon(t, 10, time.Since(began).Seconds(), 0.05)
	})
}

func TestTheServersOwnReadsHoldGroupsOnlyBriefly(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		b.SetRate(mib)
		for range 1000 {
			b.Charge(mib / 8)
		}
		require.InDelta(t, 1, read(t, b, Reader{Group: "G"}, 0).Seconds(), 0.13)
	})
}

func TestSnapshot(t *testing.T) {
	bubble(t, func(t *testing.T, b *Budget) {
		began := time.Now()
		run(b, 2000*mib, 20*time.Second, replay{Reader{Group: "limited", Limit: 4 * mib}, 16, mib / 4}, replay{Reader{Group: "free"}, 8, mib})
		s := b.Snapshot()
		free, limited := s.Groups[0], s.Groups[1]
		require.Zero(t, free.Delays, "short waits for a slot")
		require.InEpsilon(t, 80*mib, limited.Bytes, 0.05)
		require.InEpsilon(t, 20*mib, limited.Recent, 0.05)
		require.InDelta(t, free.Recent+limited.Recent, s.Recent, 2)
		require.InEpsilon(t, 20, limited.Delays.Held.Seconds(), 0.01, "not the sum over its requests")
		require.Equal(t, began, limited.Delays.Since)

		elapse(delayPause + time.Second)
		again := time.Now()
		read(t, b, Reader{Group: "limited", Limit: 4 * mib}, 5*mib)
		read(t, b, Reader{Group: "limited", Limit: 4 * mib}, 0)
		later := b.Snapshot().Groups[1].Delays
		require.Equal(t, Delays{Count: limited.Delays.Count + 1, Held: limited.Delays.Held + time.Second, Since: again, Last: time.Now()}, later)

		elapse(forgetAfter + time.Minute)
		require.Equal(t, Snapshot{}, b.Snapshot())
	})
}

func TestParseLimit(t *testing.T) {
	for text, want := range map[string]float64{"20MiB": 20 * mib, "20MiB/s": 20 * mib, "100MiB/5s": 20 * mib, "60/1m": 1, "1/5s": 0.2} {
		got, err := ParseLimit(text)
		require.NoError(t, err, text)
		require.InEpsilon(t, want, got, 1e-9, text)
	}
	for _, text := range []string{"", "0", "-1", "fast", "20 pages", "1MiB/", "1MiB/0s", "1MiB/10ms", "1MiB/1h", "1MiB/s/s"} {
		_, err := ParseLimit(text)
		require.ErrorContains(t, err, "like 20MiB", text)
		require.Zero(t, LimitOf(map[string]string{Attribute: text}))
	}
}
