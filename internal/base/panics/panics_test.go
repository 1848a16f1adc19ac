package panics

import (
	"bytes"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPanicOfAWorkerReachesTheCaller(t *testing.T) {
	var started sync.WaitGroup
	started.Add(4)
	caught := Catch(func() {
		Parallel(4, 4, func(int) {
			started.Done()
			started.Wait() // so each call has its own goroutine
			panic("bad input")
		})
	})
	require.Equal(t, "bad input", caught.Cause)
	require.Contains(t, string(caught.Stack), "TestAPanicOfAWorkerReachesTheCaller")
}

func TestParallelMakesEachCallOnce(t *testing.T) {
	for _, n := range []int{0, 1, 100} {
		calls := make([]int, n)
		require.Nil(t, Catch(func() { Parallel(n, 3, func(i int) { calls[i]++ }) }))
		require.Equal(t, slices.Repeat([]int{1}, n), calls)
	}
}

func TestPanicsInTheBackgroundAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text bytes.Buffer
		var tasks Tasks
		log := slog.New(slog.NewTextHandler(&text, nil))
		tasks.Go(log, func() { panic("of a task") })
		tasks.Wait()
		AfterFunc(log, time.Second, func() { panic("of a timer") })
		<-time.After(time.Second)
		synctest.Wait()
		require.Contains(t, text.String(), "of a task")
		require.Contains(t, text.String(), "of a timer")
	})
}
