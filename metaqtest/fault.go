package metaqtest

import (
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// A Request is a kind of request: one of the following, or any other code of the classic protocol.
type Request int

// Kinds of requests. The first stands for all of them.
const (
	AnyRequest Request = 0
	Send       Request = protocol.ReqSendMessageV2        // messages, in each of the forms that clients use
	Pull       Request = protocol.ReqPullMessage          // likewise
	Commit     Request = protocol.ReqUpdateConsumerOffset // of an offset
	SendBack   Request = protocol.ReqConsumerSendMsgBack  // of a message that could not be consumed
	Heartbeat  Request = protocol.ReqHeartBeat
	Route      Request = protocol.ReqGetRouteinfoByTopic // the name server tells where a topic is
)

// kindOf is the kind of request that a code stands for.
func kindOf(code int32) Request {
	switch code {
	case protocol.ReqSendMessage, protocol.ReqSendBatchMessage:
		return Send
	case protocol.ReqLitePullMessage, protocol.ReqPullQueues:
		return Pull
	}
	return Request(code)
}

// A Fault is something that goes wrong with requests of clients.
type Fault struct {
	Request Request
	Times   int // so many requests; 0 = until the fault is taken away

	// Code and Remark, if either is set, are the answer: the request is not carried out. 2, for example, is SYSTEM_BUSY.
	Code   int
	Remark string
	// Delay holds the answer back. The request is carried out at once.
	Delay time.Duration
	// Lose has the request carried out, and its answer lost: so clients do things twice.
	Lose bool
	// Reset is Lose with an end of the connection in place of the answer.
	Reset bool
}

func (f Fault) answers() bool { return f.Code != 0 || f.Remark != "" }

// activeFault is a Fault with what is left of it.
type activeFault struct {
	Fault
	left int // -1: no end
}

// Inject has requests go wrong from now on; remove takes the fault away. Of several faults for a request the first one injected counts.
func (s *Server) Inject(f Fault) (remove func()) { return s.gate.faults.inject(f) }

// faults are those of a server or a cluster.
type faults struct {
	mu     sync.Mutex
	active []*activeFault
}

func (all *faults) inject(f Fault) (remove func()) {
	a := &activeFault{Fault: f, left: f.Times}
	if f.Times == 0 {
		a.left = -1
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.active = append(all.active, a)
	return func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		all.active = slices.DeleteFunc(all.active, func(other *activeFault) bool { return other == a })
	}
}

// of is what happens to a request; nil when nothing does.
func (all *faults) of(code int32) *Fault {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, a := range all.active {
		if a.left != 0 && (a.Request == AnyRequest || a.Request == kindOf(code)) {
			if code != protocol.ReqPullQueues || a.Code == 0 { // the Go client repeats a refused joint pull for each queue, and reports only those
				a.left = max(a.left-1, -1)
			}
			return &a.Fault
		}
	}
	return nil
}
