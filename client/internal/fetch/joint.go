package fetch

import (
	"slices"
	"sync"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// nextPull is a pull that is about to be sent.
type nextPull[M any] struct {
	*Queue[M]
	from  int64
	epoch int
}

// pullTarget is what the pulls of one request have in common.
type pullTarget struct {
	link          *cluster.Link
	topic, broker string
}

// joinedPulls are a member's pulls that wait until a connection has dispatched the answers that it has read.
type joinedPulls[M any] struct {
	mu sync.Mutex
	by map[pullTarget][]nextPull[M]
}

// join has a pull sent with others, without delay if the connection has no answers to dispatch.
func (j *joinedPulls[M]) join(k *cluster.Link, p nextPull[M]) {
	to := pullTarget{k, p.location.Key.Topic, p.location.Broker.Name}
	j.mu.Lock()
	if j.by == nil {
		j.by = map[pullTarget][]nextPull[M]{}
	}
	j.by[to] = append(j.by[to], p)
	first := len(j.by[to]) == 1
	j.mu.Unlock()
	if !first {
		return
	}
	k.AfterAnswers(func() {
		j.mu.Lock()
		all := j.by[to]
		delete(j.by, to)
		j.mu.Unlock()
		for pulls := range slices.Chunk(all, protocol.MaxQueuePulls) {
			askTogether(k, pulls)
		}
	})
}

func askTogether[M any](k *cluster.Link, pulls []nextPull[M]) {
	if len(pulls) == 1 {
		pulls[0].ask(k)
		return
	}
	var body []byte
	for _, p := range pulls {
		body = new(p.part()).Append(body)
	}
	pulls[0].send(k, protocol.ReqPullQueues, body, func(answer *protocol.Command, err error) { answeredTogether(pulls, answer, err) })
}

func answeredTogether[M any](pulls []nextPull[M], answer *protocol.Command, err error) {
	var rest []byte
	if err == nil && answer.Code == protocol.RespSuccess { // a refusal is repeated for each queue, and handled there
		rest = answer.Body
	}
	for i, p := range pulls {
		if err != nil {
			p.failed(p.epoch, err)
		} else if q, after, bad := protocol.CutPulledQueue(rest); bad == nil && q.Index == i {
			rest = after
			p.misses.Store(0)
			p.take(q.Code, q.Next, q.Records, nil) // a slow queue must not keep the memory of the others
		} else {
			p.alone.Store(min(p.misses.Add(1)-1, maxAlone))
			p.take(protocol.RespPullNotFound, p.from, nil, nil) // a long poll follows, unless the queue was lost, paused or moved meanwhile
		}
	}
}

const (
	// maxJoinedBytes is the size of an answer from which its request costs little, and a joint answer would only arrive later.
	maxJoinedBytes = 16 << 10
	// maxAlone bounds how many pulls of a queue stay alone after joint ones have brought it nothing.
	maxAlone = 16
)

// joins reports whether the next pull is likely to find messages at once.
func (q *Queue[M]) joins(k *cluster.Link) bool {
	return k.PullsQueues.Load() && q.joinable.Load() && (q.alone.Load() <= 0 || q.alone.Add(-1) < 0)
}
