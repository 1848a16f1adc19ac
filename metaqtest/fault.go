package metaqtest

import (
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// A Request is a kind of request: one of the following, or any other code of the classic protocol.
type Request int

// Kinds of requests. The first constant matches every request.
const (
	AnyRequest Request = 0
	Send       Request = protocol.ReqSendMessageV2        // a send, in any of the forms that clients use
	Pull       Request = protocol.ReqPullMessage          // a pull, in any of the forms that clients use
	Commit     Request = protocol.ReqUpdateConsumerOffset // an offset commit
	SendBack   Request = protocol.ReqConsumerSendMsgBack  // the return of a message that a consumer failed to handle
	Heartbeat  Request = protocol.ReqHeartBeat
	Route      Request = protocol.ReqGetRouteinfoByTopic // a topic route query to the name server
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

// A Fault describes a failure to inject into the requests of clients.
type Fault struct {
	Request Request
	Times   int // number of requests to affect; 0 means until the fault is removed

	// Code and Remark, if either is set, are returned as the response, and the request is not executed. For example, 2 is SYSTEM_BUSY.
	Code   int
	Remark string
	// Delay delays the response. The request is executed at once.
	Delay time.Duration
	// Lose executes the request but drops the response, which makes clients repeat the request.
	Lose bool
	// Reset is like Lose, but also resets the connection.
	Reset bool
}

func (f Fault) answers() bool { return f.Code != 0 || f.Remark != "" }

// activeFault is an injected Fault with its remaining count.
type activeFault struct {
	Fault
	left int // -1: no end
}

// Inject applies f to requests until remove is called. If several faults match a request, the one injected first applies.
func (s *Server) Inject(f Fault) (remove func()) { return s.gate.faults.inject(f) }

// faults contains the injected faults of a server or a cluster.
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

// of returns the fault that applies to a request, or nil.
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
