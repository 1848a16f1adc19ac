package broker

import (
	"iter"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
)

// maxWait is the longest time that a request waits for messages.
const maxWait = 5 * time.Minute

// loginTime is how long a token or a session counts for a classic request that waits. Only the control shard can verify one.
const loginTime = 500 * time.Millisecond

// parked lists the requests of one connection that wait for messages.
type parked struct{ list []waiter }

// waiter is a pull or a pop that waits for messages.
type waiter interface {
	slot() *waiterSlot
	// end ends the wait, without an answer.
	end()
}

// waiterSlot records a waiter's index in its connection's list, and where its answer goes.
type waiterSlot struct {
	loop   *Loop
	caller *Caller
	to     Reply
	among  *parked
	index  int
	mode   config.Authentication // in which the request came
	expiry time.Time             // after which its token or session has to be shown again; zero: it has none
}

func (p *waiterSlot) slot() *waiterSlot { return p }

// park remembers a waiter with its connection.
func (l *Loop) park(w waiter, c *Caller, to Reply) {
	among := l.parked[to.Conn]
	if among == nil {
		among = &parked{}
		l.parked[to.Conn] = among
	}
	*w.slot() = waiterSlot{loop: l, caller: c, to: to, among: among, index: len(among.list), mode: l.Admission().Authentication}
	if c.Role != "" && c.Traits().ServesTools {
		w.slot().expiry = time.Now().Add(loginTime)
	}
	among.list = append(among.list, w)
}

// outdated says that the client may have valid credentials although the request has none any more: its signature was not verified in the mode in which
// it came, its key was revoked since, or its login may have ended. Such a request gets an empty answer instead of a refusal, and the client's next one is judged.
func (p *waiterSlot) outdated() bool {
	state, id := p.loop.Admission(), &p.caller.Identity
	switch {
	case !state.Authenticates():
		return false
	case p.mode != state.Authentication, !p.expiry.IsZero() && time.Now().After(p.expiry):
		return true
	}
	return id.Key != "" && id.Key != admission.CertificateKey && admission.Authenticated(state, id) != nil
}

// readmit checks the rights of a request again after it has waited. It ends the wait if the caller has lost the right to consume.
func (p *waiterSlot) readmit(group, topic []byte) (_ admission.AdmittedRead, ok bool) {
	admitted, err := p.loop.pass.tx.AdmitRead(&p.caller.Identity, group, topic)
	if err != nil {
		p.among.list[p.index].end()
		p.loop.b.finish(p.to, err)
	}
	return admitted, err == nil
}

// unpark removes the waiter from its connection's list.
func (p *waiterSlot) unpark() {
	list, last := p.among.list, len(p.among.list)-1
	list[last].slot().index = p.index
	list[p.index], list[last] = list[last], nil
	p.among.list = list[:last]
}

// waiters iterates over the waiters of a connection. The current waiter may be ended during the iteration.
func (l *Loop) waiters(conn Conn) iter.Seq2[int, waiter] {
	var list []waiter
	if among := l.parked[conn]; among != nil {
		list = among.list
	}
	return slices.Backward(list)
}

// visit calls f for each request of a caller that waits, in a pass of that request's Loop: each blocking call has its own.
func (l *Loop) visit(c *Caller, conn Conn, f func(waiter)) {
	if _, blocking := conn.(*call); blocking {
		l.after = append(l.after, func() { visitCalls(c, f) })
	}
	for _, w := range l.waiters(conn) {
		f(w)
	}
}

// Forget ends the waiting requests of a connection without answering them. Call it when the connection has closed.
func (l *Loop) Forget(conn Conn) {
	for _, w := range l.waiters(conn) {
		w.end()
	}
	delete(l.parked, conn)
	l.dropDelayed(conn)
}
