package remoting

// Two things may be short for a moment, and nobody is refused or closed for it: memory for answers, and what the worker needs to take further requests.

// Room reports whether an answer of n bytes may be appended to Out now, and counts it if so. It may not while the peer, or all peers together, have
// more than they take, nor when the pass has answered much already; then [Session.Later] tells when to try again. Only for the worker, after Touched.
func (s *Session) Room(n int) bool {
	c := s.core
	if c.promised >= c.opts.PassBytes || s.Pending() > c.opts.MaxOut {
		return false
	}
	// While others do not take theirs, small ones go on: so who is slow does not hold up everybody.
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

// Later calls f in a pass, before Flush, when there is room for an answer. Sessions take turns; what one has is done in order. f is dropped when the
// session is over. Only for the worker.
func (s *Session) Later(f func()) {
	s.later = append(s.later, f)
	s.core.want(s)
}

// Full reports whether all peers together have more answers than they take, so that large ones should not be made. Any goroutine may call it.
func (s *Session) Full() bool {
	srv := s.core.srv
	return srv.out.Load() >= srv.opts.MaxTotalOut
}

// want notes that s has something to be done as soon as there is room.
func (c *core) want(s *Session) {
	if len(s.later) > 0 && !s.wants && !s.over && s.Pending() <= c.opts.MaxOut {
		s.wants = true
		c.wanting = append(c.wanting, s)
	}
}

// serveLater does what waited for room, one thing for each session in turn.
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

// askForRoom has another pass made when there is room for somebody here, or else when there will be.
func (c *core) askForRoom() {
	switch {
	case len(c.wanting) == 0:
		c.srv.giveRoom() // who was before this driver may have left some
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
		c.srv.giveRoom() // it may have come meanwhile
	}
}

// count adds to the bytes of answers that peers have not taken.
func (srv *Server) count(n int64) {
	srv.out.Add(n)
	if n < 0 {
		srv.giveRoom()
	}
}

// giveRoom wakes the first of the drivers that wait for room, if there is some. It wakes the next one.
func (srv *Server) giveRoom() {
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

// Pause has nothing more read or served from the session until [Driver.Resume]. It is called in Serve, for a request that is to be served again then. It
// reports whether no other session of the server was paused: then somebody has to call Resume. Only for the worker.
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
	s.held, s.paused = true, true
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

// unpause has the sessions go on that were paused, in that order.
func (c *core) unpause() {
	for _, s := range c.paused {
		s.paused = false
		s.activeAt = c.now
		s.Touched() // the driver sees that it can be served
	}
	clear(c.paused)
	c.paused = c.paused[:0]
}
