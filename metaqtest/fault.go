package metaqtest

import (
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// A Request selects the requests that a [Fault] affects. It is a constant such as [Send] or [Pull], or any other request code of RocketMQ's
// classic (Remoting) protocol.
type Request int

// Kinds of requests. AnyRequest matches every request.
const (
	AnyRequest Request = 0
	Send       Request = protocol.ReqSendMessageV2        // a send, in any of the forms that clients use
	Pull       Request = protocol.ReqPullMessage          // a pull, in any of the forms that clients use
	Commit     Request = protocol.ReqUpdateConsumerOffset // an offset commit
	SendBack   Request = protocol.ReqConsumerSendMsgBack  // a consumer's request to redeliver a message that it failed to handle
	Heartbeat  Request = protocol.ReqHeartBeat
	Route      Request = protocol.ReqGetRouteinfoByTopic // a topic route query to the name server
)

// requestKindOf maps a request code to its Request. All variants of a send map to Send, and all variants of a pull to Pull.
func requestKindOf(code int32) Request {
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

	// If Code or Remark is set, the client gets a response with this response code and error text, and the request is not executed. For
	// example, the code 2 is SYSTEM_BUSY.
	Code   int
	Remark string
	// Delay delays the response. The request is executed at once.
	Delay time.Duration
	// Lose executes the request but drops the response, which makes clients repeat the request.
	Lose bool
	// Reset is like Lose, but also resets the connection.
	Reset bool
}

// replacesResponse reports whether the fault supplies the response itself, so that the server does not get the request.
func (f Fault) replacesResponse() bool { return f.Code != 0 || f.Remark != "" }

// activeFault is an injected Fault with the number of requests that it will still affect.
type activeFault struct {
	Fault
	remaining int // number of requests still to affect; -1 means unlimited
}

// Inject applies f to requests until remove is called. If several faults match a request, the one injected first applies.
func (s *Server) Inject(f Fault) (remove func()) { return s.port.faults.inject(f) }

// faultSet contains the injected faults of a server or a cluster.
type faultSet struct {
	mu     sync.Mutex
	active []*activeFault
}

func (all *faultSet) inject(f Fault) (remove func()) {
	a := &activeFault{Fault: f, remaining: f.Times}
	if f.Times == 0 {
		a.remaining = -1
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

// match returns the first fault that applies to a request code, or nil. The request uses up one of the fault's remaining uses (see
// Fault.Times).
func (all *faultSet) match(code int32) *Fault {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, a := range all.active {
		if a.remaining != 0 && (a.Request == AnyRequest || a.Request == requestKindOf(code)) {
			// An error response to a pull of several queues does not use up the fault. The Go client then pulls each queue separately, and
			// the application sees only the errors of those separate pulls.
			if code != protocol.ReqPullQueues || a.Code == 0 {
				a.remaining = max(a.remaining-1, -1)
			}
			return &a.Fault
		}
	}
	return nil
}
