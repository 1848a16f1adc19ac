package admin

import (
	"context"
	"math"
	"time"

	"github.com/metaqio/metaq/message"
)

const (
	maxBornSearch = 100_000 // messages that FindBorn examines
	bornStep      = 1000    // messages that FindBorn reads at a time
)

// Born is the offset of a message and its born time, which is the timestamp set by the producer.
type Born struct {
	Offset message.QueueOffset // -1: there is none
	Time   int64               // ms
}

// FindBorn finds the first message of a queue whose born time (the producer's timestamp) is ms or later. Only store times are indexed, so
// FindBorn scans the messages around that store time. If the scan reaches its limit, the result is the last message scanned, which precedes
// the exact answer.
func (a *Admin) FindBorn(ctx context.Context, topic string, queue int32, ms int64) (Born, error) {
	from, err := a.searchStart(ctx, topic, queue, ms)
	last := Born{Offset: -1}
	for examined := 0; err == nil && examined < maxBornSearch; examined += bornStep {
		var more bool
		more, err = a.scanBorn(ctx, topic, queue, from, bornStep, ms, &last)
		if last.Offset >= 0 && last.Time >= ms {
			break
		}
		if !more {
			return Born{Offset: -1}, err
		}
		from = max(from, last.Offset) + 1
	}
	return last, err
}

// searchStart returns the offset at which FindBorn starts. It steps back from the store time while the preceding message has a later born
// time, which happens if a producer's clock is fast.
func (a *Admin) searchStart(ctx context.Context, topic string, queue int32, ms int64) (message.QueueOffset, error) {
	for back := int64(0); ; back = max(2*back, time.Second.Milliseconds()) {
		from, err := a.SearchOffset(ctx, topic, queue, max(ms-back, 0), false)
		if err != nil || from == 0 || back >= ms || back > math.MaxInt64/2 {
			return from, err
		}
		before := Born{Offset: from}
		if _, err := a.scanBorn(ctx, topic, queue, from-1, 1, ms, &before); err != nil || before.Offset >= from || before.Time < ms {
			return from, err
		}
	}
}

// scanBorn examines some messages from an offset on, until one was born at a time or later. It stores the last one in last.
func (a *Admin) scanBorn(ctx context.Context, topic string, queue int32, from message.QueueOffset, count int, ms int64, last *Born) (more bool, _ error) {
	scan := &Scan{Topic: topic, Queues: []int32{queue}, Until: math.MaxInt64, FromOffset: from, UntilOffset: math.MaxInt64, Max: count}
	scanned, err := a.Scan(ctx, scan, func(r *message.Record) bool {
		*last = Born{r.QueueOffset, r.BornTime}
		return r.BornTime < ms
	})
	return scanned.More, err
}
