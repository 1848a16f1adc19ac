package remoting

import "github.com/metaqio/metaq/internal/transport/protocol"

// Worker serves the requests that one driver reads. Every driver has a worker of its own (Options.NewWorker), and none
// of its methods ever runs at the same time as another one of the same worker.
//
// A pass is Begin, any number of Serve, what Driver.Store was given, Flush. Sessions are closed between Flush and the next Begin. A panic in Begin or
// Flush concerns all sessions and ends the process.
type Worker interface {
	// Begin begins a pass. It comes before the functions given to Run and before the first Serve of the pass.
	Begin()
	// Serve takes one request. c, and everything it refers to, is valid until Serve returns. The answer, if the request
	// wants one, is appended to s.Out in this call, in Flush, or later (Post, Run). A panic closes s and nothing else.
	Serve(s *Session, c *protocol.Command)
	// Flush ends the pass: nothing is written before it returns. It may append to Out of any session of the
	// same driver, after Touched.
	Flush()
	// Closed says that the session is over: no Serve for it follows. It is called once, for every session of which Serve
	// has seen a request. What it appends to s.Out is still sent if the connection allows.
	Closed(s *Session)
}

// Driver reads and writes connections and calls a Worker: an event loop for many, or a goroutine for one.
type Driver interface {
	// Wake makes a pass (Begin, Flush) soon, even if nothing is read. Any goroutine may call it; many calls may make one pass.
	Wake()
	// Store registers f to be called in every pass before Flush. Only f may wait for the disk. Call Store before the first pass.
	Store(f func())
	// StoreAgain makes the driver call the Store function and Flush once more before anything is written. Call it in Flush.
	StoreAgain()
	// Replace hands the pass and the driver to another goroutine if the Store function has not returned. From then on, that function must
	// not touch the worker. Any goroutine may call Replace, but only while the function waits: a late call would interrupt the next pass.
	Replace()
	// Resume resumes all sessions of the server that Session.Pause has paused. Any goroutine may call it.
	Resume()
}
