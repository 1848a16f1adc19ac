package gateway

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
)

// A push consumer fetches up to 1,024 messages however slowly it works, and those are then out of reach of new members. So the leader limits
// the messages that wait at a member. Clients begin messages in the order of delivery, so only those after the last settled one may still wait.
// The limit is the group's prefetch, plus what the member has begun lately.

const (
	defaultPrefetch = popping.MaxPop
	maxWaiting      = 4096            // messages that a window remembers
	minHorizon      = 3 * time.Second // of work that may wait at a member
	// probeTime is when a member that settles nothing gets one more message, because the earlier ones may have been lost. It doubles each time.
	probeTime      = time.Minute
	maxWindowPause = time.Second // between two checks of a full window
	idleWindow     = time.Hour   // an idle window is forgotten after this time
)

type windowKey struct{ shard, user, group, topic, member string }

// windows has the prefetch windows of the push consumers at the shards that this node leads.
type windows struct {
	mu      sync.Mutex // guards the following
	all     map[windowKey]*window
	sweepAt int // the number of windows at which idle ones are removed
}

// window tracks the messages of a topic that one shard has delivered to one member, and that may still wait there.
type window struct {
	mu        sync.Mutex // guards the following
	waiting   []popping.Receipt
	delivered []time.Time   // the delivery time of each message
	last      time.Time     // the time of the last delivery
	attempt   string        // of the last delivery
	begun     float64       // messages, of which older ones count less
	begunAt   time.Time     // the time at which begun was computed
	fastest   time.Duration // from a delivery until it was found settled; 0: unknown
}

// receive calls [broker.Broker.Receive], but delays a push consumer while its prefetch window is full.
func (ws *windows) receive(ctx context.Context, b *broker.Broker, c *broker.Caller, request *popping.Request) (broker.Received, error) {
	if !request.Renew || request.Member == "" || request.Subscriber != "" || request.Only != popping.Take || request.RepeatOnly {
		return b.Receive(ctx, c, request)
	}
	r, key := *request, windowKey{b.Config().Name, c.User, string(request.Group), string(request.Topic), request.Member}
	w, prefetch := ws.find(key), prefetchOf(b, key.group)
	for began := time.Now(); ; {
		waited := time.Since(began)
		r.Wait = max(request.Wait-waited, 0)
		if r.Max = w.allowance(time.Now(), request, prefetch, b.LastSettled); r.Max > 0 {
			break
		}
		if r.Wait == 0 || !period.Sleep(ctx, min(max(waited/4, time.Millisecond), maxWindowPause, r.Wait)) {
			return broker.Received{}, context.Cause(ctx)
		}
	}
	got, err := b.Receive(ctx, c, &r)
	if len(got.Messages) > 0 {
		w.add(time.Now(), string(r.Attempt), got.Receipts())
		ws.keep(key, w)
	}
	return got, err
}

func prefetchOf(b *broker.Broker, group string) int {
	g, _ := b.Group(group)
	if text := g.Attributes[popping.AttributePrefetch]; text != "" {
		if n, err := strconv.Atoi(text); err == nil && n > 0 {
			return n
		}
	}
	return defaultPrefetch
}

// find returns the window of a key, or a new one that is not kept yet.
func (ws *windows) find(key windowKey) *window {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.all[key]; w != nil {
		return w
	}
	return new(window)
}

// keep stores a window. It forgets the idle ones whenever their number has doubled.
func (ws *windows) keep(key windowKey, w *window) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.all == nil {
		ws.all = map[windowKey]*window{}
	}
	ws.all[key] = w
	if len(ws.all) > ws.sweepAt {
		maps.DeleteFunc(ws.all, func(_ windowKey, w *window) bool { return w.idle() })
		ws.sweepAt = 2 * len(ws.all)
	}
}

func (w *window) idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.last) > idleWindow
}

// allowance returns how many messages a request may take now.
func (w *window) allowance(now time.Time, r *popping.Request, prefetch int, lastSettled func([]popping.Receipt) int) int32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	wanted := max(int(r.Max), 1)
	if len(w.waiting)+wanted <= prefetch || len(r.Attempt) > 0 && w.attempt == string(r.Attempt) {
		return int32(wanted)
	}
	// A member with many threads and long jobs settles rarely, so its horizon follows the time of a job.
	w.begun, w.begunAt = w.begun*math.Exp(-float64(now.Sub(w.begunAt))/float64(max(minHorizon, 2*w.fastest))), now
	if i := lastSettled(w.waiting); i >= 0 {
		if took := now.Sub(w.delivered[i]); w.fastest == 0 || took < w.fastest {
			w.fastest = took
		}
		w.drop(i + 1)
	}
	free := prefetch + int(w.begun) - len(w.waiting)
	if free <= 0 && now.Sub(w.last) >= max(probeTime, w.last.Sub(w.delivered[0])) {
		free = 1
	}
	return int32(max(min(wanted, free), 0))
}

// drop counts the first messages as begun. REQUIRES: mu.
func (w *window) drop(n int) {
	w.waiting, w.delivered, w.begun = slices.Delete(w.waiting, 0, n), slices.Delete(w.delivered, 0, n), w.begun+float64(n)
}

func (w *window) add(now time.Time, attempt string, receipts []popping.Receipt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting, w.last, w.attempt = append(w.waiting, receipts...), now, attempt
	for range receipts {
		w.delivered = append(w.delivered, now)
	}
	w.drop(max(len(w.waiting)-maxWaiting, 0))
}
