package remoting

import (
	"container/list"
	"sync"
	"time"
)

// The bounds of connections that have not signed in. When one is reached, the oldest connection is closed rather than the newest refused: a client
// with credentials signs in with its first request, and so is never the oldest.
const (
	DefaultSignInTime = 20 * time.Second // less than the period in which clients ask for routes
	maxAnonymous      = 4096
	maxAnonymousInput = 64 << 20 // of the unfinished frames of all; the signature of a first request covers its body
	anonymousOut      = 16 << 10 // replaces MaxOut
)

// anonymousSessions tracks the sessions of a process that have yet to sign in.
type anonymousSessions struct {
	mu                    sync.Mutex
	maxSessions, maxBytes int
	all                   list.List // of *anonymousSession, the oldest first
	bytes                 int       // of their input buffers
}

type anonymousSession struct {
	s     *Session
	timer *time.Timer

	// Guarded by anonymousSessions.mu.
	element *list.Element // nil: it has signed in or is being closed
	bytes   int
}

// Anonymous reports whether the session has to sign in and has not. Only the worker may call it.
func (s *Session) Anonymous() bool { return s.anonymous != nil }

// SignIn lifts the bounds of Options.SignInRequired. Only the worker may call it.
func (s *Session) SignIn() {
	if a := s.anonymous; a != nil {
		set := s.core.srv.anonymous
		set.mu.Lock()
		defer set.mu.Unlock()
		set.remove(a)
		s.anonymous = nil
	}
}

// expectSignIn bounds a new session, if sessions have to sign in now.
func (c *core) expectSignIn(s *Session) {
	required := c.opts.SignInRequired
	if s.adopted || required == nil || !required() {
		return
	}
	set, a := c.srv.anonymous, &anonymousSession{s: s}
	set.mu.Lock()
	defer set.mu.Unlock()
	s.anonymous, a.element = a, set.all.PushBack(a)
	a.timer = time.AfterFunc(c.opts.SignInTime, func() {
		s.Run(func() {
			if s.Anonymous() && required() {
				s.Close(ErrNotSignedIn)
			}
			s.SignIn()
		})
	})
	if set.all.Len() > set.maxSessions {
		set.evict(set.all.Front().Value.(*anonymousSession))
	}
}

// countAnonymousInput records the size of an anonymous session's input buffer.
func (c *core) countAnonymousInput(s *Session) {
	set, a := c.srv.anonymous, s.anonymous
	set.mu.Lock()
	defer set.mu.Unlock()
	if a.element == nil {
		return
	}
	set.bytes += cap(s.in) - a.bytes
	a.bytes = cap(s.in)
	for e := set.all.Front(); set.bytes > set.maxBytes; {
		oldest := e.Value.(*anonymousSession)
		e = e.Next()
		if oldest.bytes > 0 {
			set.evict(oldest)
		}
	}
}

// evict closes a session. REQUIRES: mu.
func (set *anonymousSessions) evict(a *anonymousSession) {
	set.remove(a)
	a.s.Close(ErrNotSignedIn)
}

// remove may be repeated. REQUIRES: mu.
func (set *anonymousSessions) remove(a *anonymousSession) {
	if a.element != nil {
		set.all.Remove(a.element)
		set.bytes -= a.bytes
		a.element = nil
		a.timer.Stop()
	}
}
