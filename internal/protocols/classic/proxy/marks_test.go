package proxy

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

type growingLog struct {
	applied, reads atomic.Int64
	moved          chan struct{}
}

func (l *growingLog) Progressed() <-chan struct{} { return l.moved }

func (l *growingLog) Applied() message.Position {
	l.reads.Add(1)
	return message.Position(l.applied.Load())
}

func TestAMarkIsOverdueOnlyBehindAGrowingLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, log, overdue := &Node{hold: defaultHold}, &growingLog{moved: make(chan struct{})}, make(chan time.Time, 1)
		go func() {
			r.awaitOverdueMark(t.Context(), log)
			overdue <- time.Now()
		}()
		<-time.After(time.Hour)
		require.EqualValues(t, 1, log.reads.Load(), "an idle log is not polled")

		log.applied.Store(100)
		log.moved <- struct{}{}
		<-time.After(r.hold / 2)
		r.mark.Store(100)
		<-time.After(time.Hour)
		require.Empty(t, overdue)

		log.applied.Store(200)
		log.moved <- struct{}{}
		begun := time.Now()
		require.Equal(t, r.hold, (<-overdue).Sub(begun))
	})
}
