package proxy

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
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
		r, log, overdue := &Node{leaderWait: defaultLeaderWait}, &growingLog{moved: make(chan struct{})}, make(chan time.Time, 1)
		go func() {
			r.awaitOverdueWatermark(t.Context(), log)
			overdue <- time.Now()
		}()
		<-time.After(time.Hour)
		require.EqualValues(t, 1, log.reads.Load(), "an idle log is not polled")

		log.applied.Store(100)
		log.moved <- struct{}{}
		<-time.After(r.leaderWait / 2)
		r.watermark.Store(100)
		<-time.After(time.Hour)
		require.Empty(t, overdue)

		log.applied.Store(200)
		log.moved <- struct{}{}
		begun := time.Now()
		require.Equal(t, r.leaderWait, (<-overdue).Sub(begun))
	})
}

// Otherwise the stream of an idle log keeps its node from stopping for up to a minute.
func TestMarksEndWhenTheLeaderStepsDownInItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		changed, ackedPositions := make(chan struct{}), make(chan []byte)
		var leader atomic.Pointer[broker.Leader]
		leader.Store(&broker.Leader{ID: 1, Term: 7, Here: true, Changed: changed})
		own, other := net.Pipe()
		n := &Node{leaderWait: defaultLeaderWait, ctx: t.Context()}
		go n.sendWatermarks(own, &greeting{Term: 7, Replica: true}, new(growingLog), func() broker.Leader { return *leader.Load() })
		go func() { marks, _ := io.ReadAll(other); ackedPositions <- marks }()
		synctest.Wait()
		leader.Store(&broker.Leader{Term: 7})
		close(changed)
		synctest.Wait()
		select {
		case marks := <-ackedPositions:
			require.Len(t, marks, 8)
		default:
			t.Fatal("the stream goes on")
		}
	})
}
