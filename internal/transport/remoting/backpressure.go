package remoting

// Backpressure: memory for answers, or the worker's capacity for further requests, may run short for a moment. Sessions then wait; none is
// refused or closed.

// ReserveOutput reports whether an answer of n bytes may be appended to Out now, and counts the bytes if so. It returns false while this peer, or
// all peers together, have too much unread output, or when the pass has already answered much; use [Session.Later] to try again. Only the
// worker may call it, after Touched.
func (s *Session) ReserveOutput(n int) bool {
	c := s.core
	if c.promised >= c.opts.PassBytes || s.Pending() > c.opts.MaxOut {
		return false
	}
	// Small answers still go out while other peers do not read theirs, so that a slow peer does not delay everybody.
	if total := c.srv.out.Load(); total >= c.opts.MaxTotalOut && (total >= 2*c.opts.MaxTotalOut || s.Pending()+n > smallOut) {
		return false
	}
	c.promised += n
	if n >= smallOut { // others are to know at once
		c.srv.count(int64(n))
		s.counted += n
	}
	return true
}

// Later calls f in a pass, before Flush, when there is capacity for an answer. Sessions are served round-robin, and the functions of one
// session run in order. f is dropped when the session is over. Only the worker may call it.
func (s *Session) Later(f func()) {
	s.later = append(s.later, f)
	s.core.want(s)
}

// Full reports whether all peers together have too much unread output, so that large answers should not be made. Any goroutine may call it.
func (s *Session) Full() bool {
	srv := s.core.srv
	return srv.out.Load() >= srv.opts.MaxTotalOut
}

// want records that s has work to do as soon as there is capacity for answers.
func (c *core) want(s *Session) {
	if len(s.later) > 0 && !s.wants && !s.over && s.Pending() <= c.opts.MaxOut {
		s.wants = true
		c.wanting = append(c.wanting, s)
	}
}

// serveLater runs the functions that wait for output capacity, round-robin over the sessions.
func (c *core) serveLater() {
	n := 0
	for rounds := len(c.wanting); n < rounds && c.promised < c.opts.PassBytes && c.srv.out.Load() < c.opts.MaxTotalOut; n++ {
		s := c.wanting[n]
		s.wants = false
		if s.over || len(s.later) == 0 {
			continue
		}
		f := s.later[0]
		s.later[0] = nil
		s.later = s.later[1:]
		c.run(s, f)
		c.want(s)
	}
	rest := copy(c.wanting, c.wanting[n:])
	clear(c.wanting[rest:])
	c.wanting = c.wanting[:rest]
}

// requestCapacity schedules another pass if a waiting session has output capacity now, or else when capacity becomes free.
func (c *core) requestCapacity() {
	switch {
	case len(c.wanting) == 0:
		c.srv.grantCapacity() // the driver before this one may have left some capacity
	case c.srv.out.Load() < c.opts.MaxTotalOut:
		c.Wake()
	default:
		q := &c.srv.queues
		q.Lock()
		if !c.asks {
			c.asks = true
			q.asking = append(q.asking, c)
			c.srv.asking.Store(true)
		}
		q.Unlock()
		c.srv.grantCapacity() // it may have come meanwhile
	}
}

// count adds to the bytes of answers that peers have not taken.
func (srv *Server) count(n int64) {
	srv.out.Add(n)
	if n < 0 {
		srv.grantCapacity()
	}
}

// grantCapacity wakes the first driver that waits for output capacity, if some is free. That driver wakes the next one.
func (srv *Server) grantCapacity() {
	for srv.asking.Load() && srv.out.Load() < srv.opts.MaxTotalOut {
		q := &srv.queues
		q.Lock()
		if len(q.asking) == 0 {
			srv.asking.Store(false)
			q.Unlock()
			return
		}
		first := q.asking[0]
		q.asking[0] = nil
		q.asking = q.asking[1:]
		first.asks = false
		q.Unlock()
		if first.box.put(mail{kind: mailWake}, nil) {
			return
		}
	}
}

// Pause stops reading and serving the session until [Driver.Resume]. Call it in Serve; the current request is served again after Resume.
// Pause reports whether this is the server's first paused session, in which case the caller must arrange for Resume. Only the worker may
// call it.
func (s *Session) Pause() (first bool) { return s.core.pause(s, true) }

// pause pauses s; when it may not be the first, it does so only if others are paused.
func (c *core) pause(s *Session, mayBeFirst bool) (first bool) {
	q := &c.srv.queues
	q.Lock()
	defer q.Unlock()
	first = len(q.paused) == 0
	if first && !mayBeFirst {
		return false
	}
	s.blocked, s.paused = true, true
	c.paused = append(c.paused, s)
	if !c.pauses {
		c.pauses = true
		q.paused = append(q.paused, c)
		c.srv.pausing.Store(true)
	}
	return first
}

// Resume implements Driver.
func (c *core) Resume() {
	q := &c.srv.queues
	q.Lock()
	paused := q.paused
	q.paused = nil
	for _, p := range paused {
		p.pauses = false
	}
	c.srv.pausing.Store(false)
	q.Unlock()
	for _, p := range paused {
		p.box.put(mail{kind: mailResume}, nil)
	}
}

// unpause resumes the paused sessions, in the order in which they were paused.
func (c *core) unpause() {
	for _, s := range c.paused {
		s.paused = false
		s.activeAt = c.now
		s.Touched() // the driver sees that it can be served
	}
	clear(c.paused)
	c.paused = c.paused[:0]
}
